//! `kafka-configs`, which is a front for three APIs: settings, quotas and SCRAM passwords.

mod clients;
mod options;
mod settings;

use milena_runtime::Runtime;
use milena_terminal::output;

pub use self::options::Configs;
use super::failure::Outcome;

pub async fn run(runtime: &Runtime, options: Configs) -> Outcome {
    let selectors = options.selectors()?;
    let changes = options.changes()?;
    let first = selectors[0];
    let session = options.nodes.connect(runtime).await?;

    if options.describe && first.kind.has_quotas() {
        return clients::describe(&session.client, &selectors).await;
    }
    if options.describe {
        return settings::describe(&session, first, options.all).await;
    }

    let name = first.name.expect("--alter requires a name");
    if first.kind.has_quotas() {
        clients::alter(&session.client, &selectors, changes).await?;
    } else {
        settings::alter(&session, first.kind, name, &changes).await?;
    }

    let kind = first.kind.singular();
    output::line(match name {
        "" => format!("Completed updating default config for {kind}s in the cluster."),
        _ => format!("Completed updating config for {kind} {name}."),
    });
    session.settle().await;
    Ok(())
}
