//! An administrator who creates unused topics, so that the metadata grows during the run. A created
//! topic must stay. These topics have numbers after those of the plan.

use std::time::Duration;

use milena_runtime::Runtime;

use crate::observation::Observation;
use crate::plan::topics::UNUSED_TOPICS;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{create_topic, new_topic};
use crate::workload::{RunContext, client};

/// The most unused topics.
const UNUSED_TOPICS_MAX: u64 = 20;
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "create-topic",
    what: "creates an unused topic, whose name may exist already",
    guarantees: &["L8", "C8"],
    draw: |work| {
        for _ in 0..work.times() {
            let args = CreateTopicArgs {
                number: work.random.below(UNUSED_TOPICS_MAX) as u16,
                partitions: work.pick(&[1, 2, 5]),
            };
            work.add("create-topic", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct CreateTopicArgs {
        number: u16,
        partitions: i32,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: CreateTopicArgs) {
    let topic = UNUSED_TOPICS + args.number;
    let name = crate::plan::Plan::topic_name(topic);
    let client = client(&context, &runtime, "bystander", REQUEST);
    let new = new_topic(&name, args.partitions, &[]);

    // a topic without an id existed before, and was reported by another client
    if let Ok(id) = create_topic(&client, &new).await
        && !id.is_zero()
    {
        context.observe(&Observation::TopicMade { topic, id });
        context.observe(&Observation::Did {
            what: "create-topic",
        });
    }
}
