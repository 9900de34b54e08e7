//! An operator who gives running groups settings of their own, from the table in `settings/`.

use std::time::Duration;

use milena_client::{Client, ConfigChange};
use milena_runtime::Runtime;
use milena_world::{Salt, Stream};

use crate::plan::typed::arguments;
use crate::settings::{Row, table};
use crate::workload::operation::steps::stories::HEARTBEATS_GROUP;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

const NAME: &str = "alter-groups";

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: NAME,
    what: "changes the settings of the share groups, and of the group of `heartbeats`",
    guarantees: &["G10", "Q6"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct AlterGroupsArgs {
        salt: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: AlterGroupsArgs) {
    let plan = context.cluster.plan();
    let random = &mut Stream::new(args.salt, Salt::Config, NAME);
    let mut groups = vec![(HEARTBEATS_GROUP.to_owned(), table::CONSUMER_GROUP)];
    groups.extend(
        plan.queues()
            .iter()
            .map(|queue| (queue.group_id(), table::SHARE_GROUP)),
    );

    // The errors of this client need no cause: the brokers' limits may forbid a value.
    let client = client(&context, &runtime, "alter", REQUEST);
    for (group, rows) in groups {
        let row = rows[random.below(rows.len() as u64) as usize];
        if alter_group(&client, &group, row, random).await {
            context.cluster.did(NAME);
        }
    }
}

/// Gives `group` values of `row`. Returns whether they were accepted.
pub(crate) async fn alter_group(
    client: &Client,
    group: &str,
    row: Row,
    random: &mut Stream,
) -> bool {
    let set = |(key, value): (&str, &str)| ConfigChange::Set(key.to_owned(), value.to_owned());
    let changes: Vec<ConfigChange> = row.draw(random).iter().map(set).collect();
    client.alter_group(group, &changes).await.is_ok()
}
