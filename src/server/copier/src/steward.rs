//! Lets topics, settings, groups and ACLs follow the source. Two brokers may do so at once for a
//! moment: every step can be repeated, and a promotion fences late commits.

use std::sync::Arc;
use std::time::Duration;

use milena_client::Client;
use milena_mirror::{MirrorReport, Phase};
use milena_mirror_client::groups::Commit;
use milena_mirror_client::{Result, acls, control, groups, topics};

use crate::run::Run;

const ROUND_INTERVAL: Duration = Duration::from_secs(3);

pub(crate) async fn work(run: Arc<Run>, source: Client) {
    while run.goes_on() {
        let mut problems = Vec::new();
        if is_steward(&run)
            && let Err(error) = round(&run, &source, &mut problems).await
        {
            problems.push(format!(
                "topics, settings and groups do not follow: {error}"
            ));
        }
        run.set_problems(problems);
        run.runtime.sleep(ROUND_INTERVAL).await;
    }
}

fn is_steward(run: &Run) -> bool {
    let snapshot = run.broker.snapshot_now();
    let first = snapshot.image.brokers().find(|broker| broker.is_active());
    first.is_some_and(|broker| broker.id == run.board.node)
}

async fn round(run: &Run, source: &Client, problems: &mut Vec<String>) -> Result<()> {
    let Run { target, name, .. } = run;
    let report = control::describe(target, name).await?;
    if report.mirror.phase != Phase::Following {
        return Ok(());
    }
    let topics = topics::of_source(source, &report).await?;

    // A new topic must not be readable before its denials are here.
    let followed = match acls::follow(source, target, name, &report, &topics).await {
        Ok(()) => topics::follow(source, target, name, &report, &topics).await,
        Err(error) => Err(error),
    };
    match followed {
        Ok(of_topics) => problems.extend(of_topics),
        Err(error) => problems.push(format!("topics and settings do not follow: {error}")),
    }

    match follow_groups(run, source, &report).await {
        Ok(of_groups) => problems.extend(of_groups),
        Err(error) => problems.push(format!("groups do not follow: {error}")),
    }
    Ok(())
}

async fn follow_groups(run: &Run, source: &Client, report: &MirrorReport) -> Result<Vec<String>> {
    let groups = groups::read(source, report).await?;
    if groups.offsets.is_empty() {
        return Ok(groups.failures);
    }

    // The leaders are asked after the groups. If a source has other records than its copy by now,
    // its offsets say nothing about the copy.
    let report = control::describe(&run.target, &run.name).await?;
    let copied = groups::ranges(&report, |led| {
        led.progress.is_checked.then_some(led.copied_end())
    });
    let kept = groups::write(&run.target, &groups, &copied, Commit::Changed).await?;
    Ok([groups.failures, kept].concat())
}
