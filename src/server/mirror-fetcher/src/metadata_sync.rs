//! Lets topics, settings, groups and ACLs follow the source. Two brokers may do so at once for a
//! moment: every step can be repeated, and a promotion fences late commits.

use std::sync::Arc;
use std::time::Duration;

use milena_client::Client;
use milena_mirror_requests::groups::Commit;
use milena_mirror_requests::{Result, acls, control, groups, topics};
use milena_mirror_rules::protocol::Command;
use milena_mirror_rules::{LastKnown, MirrorReport, Phase, Problem};

use crate::run::Run;

const ROUND_INTERVAL: Duration = Duration::from_secs(3);

/// How often the lag is stored. After a restart it may seem longer by this much.
const REMEMBER_INTERVAL: Duration = Duration::from_secs(30);

pub(crate) async fn work(run: Arc<Run>, source: Client) {
    let clock = &run.runtime.clock;
    let mut remembered_at = clock.now();
    while run.goes_on() {
        if !has_lowest_id(&run) {
            run.set_problems(Vec::new());
            run.runtime.sleep(ROUND_INTERVAL).await;
            continue;
        }

        // If the source does not answer, the problems of its last answer still count.
        let stored = run.last_known();
        let mut known = Vec::new();
        let mut failure = None;
        if let Err(error) = round(&run, &source, &mut known).await {
            failure = Some(Problem::stuck(format!(
                "topics, settings and groups do not follow: {error}"
            )));
            known = stored.typed_problems();
        }
        run.set_problems(known.iter().cloned().chain(failure).collect());

        let has_news = LastKnown::new(Vec::new(), &known).problems != stored.problems;
        let is_due = has_news || clock.now().since(remembered_at) >= REMEMBER_INTERVAL;
        if is_due && run.goes_on() && remember(&run, &known).await.is_ok() {
            remembered_at = clock.now();
        }
        run.runtime.sleep(ROUND_INTERVAL).await;
    }
}

/// Stores the lag with which a pause has begun.
pub(crate) async fn remember_pause(run: &Run) {
    while run.goes_on() {
        if has_lowest_id(run)
            && remember(run, &run.last_known().typed_problems())
                .await
                .is_ok()
        {
            return;
        }
        run.runtime.sleep(ROUND_INTERVAL).await;
    }
}

async fn remember(run: &Run, problems: &[Problem]) -> Result<()> {
    let report = control::describe(&run.target, &run.name).await?.read_only();

    let mut times = Vec::new();
    for copy in report.topics.into_values() {
        let stored = report.last_known.complete_at(&copy.id);
        let of_partitions = copy.partitions.iter().map(|leader| {
            leader
                .as_ref()
                .map_or(stored, |leader| leader.progress.complete_at_ms)
        });
        times.push((of_partitions.min().unwrap_or(stored), copy.id));
    }

    let known = LastKnown::new(times, problems);
    if known == report.last_known {
        return Ok(());
    }
    control::send(&run.target, &run.name, Command::Remember(known)).await
}

fn has_lowest_id(run: &Run) -> bool {
    let snapshot = run.broker.snapshot_now();
    let first = snapshot.image.brokers().find(|broker| broker.is_active());
    first.is_some_and(|broker| broker.id == run.status.node)
}

async fn round(run: &Run, source: &Client, problems: &mut Vec<Problem>) -> Result<()> {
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
        Ok(of_topics) => problems.extend(of_topics.into_iter().map(Problem::stuck)),
        Err(error) => problems.push(Problem::stuck(format!(
            "topics and settings do not follow: {error}"
        ))),
    }

    match follow_groups(run, source, &report).await {
        Ok(of_groups) => problems.extend(of_groups),
        Err(error) => problems.push(Problem::stuck(format!("groups do not follow: {error}"))),
    }
    Ok(())
}

async fn follow_groups(run: &Run, source: &Client, report: &MirrorReport) -> Result<Vec<Problem>> {
    let Run { target, name, .. } = run;
    let mut written = run.status.written(name);
    let mut groups = groups::read(source, &report.read_only()).await?;
    groups::add_deleted(source, &mut groups, &written).await?;
    let mut problems = Vec::from_iter(groups.failures.iter().cloned().map(Problem::stuck));
    if groups.offsets.is_empty() {
        return Ok(problems);
    }

    // Topics and leaders are asked after the groups. The offsets of a deleted topic go with it, and
    // those of a source with other records say nothing about the copy.
    let present = topics::of_source(source, report).await?;
    let all = control::describe(target, name).await?;
    let following = all.only(|name| {
        let has_source = present
            .get(name)
            .is_some_and(|topic| all.topics[name].origin.has_source(topic.id));
        has_source && report.topics.contains_key(name) && all.phase_of(name) == Phase::Following
    });
    let copied = groups::ranges(&following, |leader| {
        leader.progress.is_checked.then_some(leader.copied_end())
    });

    let kept = groups::write(target, &groups, &copied, Commit::Changed, &mut written).await;
    run.status.set_written(name, written);

    // The settings of a queue decide what its workers get after a failover. Those of other groups
    // would cost a request each in every round, and follow with the promotion.
    let mut queues = Vec::from_iter(groups.queues);
    queues.retain(|id| groups.offsets.contains_key(id));
    let refused = groups::follow_settings(source, target, &queues).await?;
    problems.extend(kept?.into_iter().chain(refused).map(Problem::of_one_group));
    Ok(problems)
}
