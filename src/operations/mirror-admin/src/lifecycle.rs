//! Creates, resumes and deletes a mirror.

use std::time::Duration;

use milena_client::{AclFilter, Client};
use milena_mirror_requests::{Error, Result, control, topics};
use milena_mirror_rules::protocol::{Command, Update};
use milena_mirror_rules::{Login, Mirror, MirrorReport, Options, Phase, ProblemKind, Source};
use milena_probe::always;
use milena_runtime::BoxFuture;
use milena_types::TopicName;

use crate::pair::{Pair, Retry, Say, refuse};

/// How long the brokers may take to create the first copies.
const CREATION_TIMEOUT: Duration = Duration::from_secs(60);

/// How long they get to read the file of a login.
const LOGIN_TIME: Duration = Duration::from_secs(1);

/// Creates the mirror, unless the target has one of its topics. Returns the topics that it selects.
pub fn create(
    pair: Pair<'_>,
    servers: Vec<String>,
    login: Login,
    options: Options,
) -> BoxFuture<'_, Result<Vec<TopicName>>> {
    Box::pin(async move {
        let Pair {
            name,
            source,
            target,
        } = pair;
        if control::list(target).await?.contains_key(name) {
            return refuse(format!("mirror {name} already exists"));
        }

        let here = target.list_topics().await?;
        let cluster_id = source.describe_cluster().await?.cluster_id;
        if cluster_id == here.cluster_id {
            return refuse("the source has the id of this cluster, which cannot mirror itself");
        }
        let mirror = Mirror {
            source: Source {
                servers,
                cluster_id: cluster_id.unwrap_or_default(),
            },
            options,
            phase: Phase::Following,
        };
        let report = MirrorReport::new(mirror);

        let selected = Vec::from_iter(topics::of_source(source, &report).await?.into_keys());
        if let Some(taken) = selected
            .iter()
            .find(|topic| here.topics.contains_key(*topic))
        {
            return refuse(topics::name_taken(taken));
        }

        // A missing permission or authorizer is better found before the mirror exists.
        source.topic_settings(&selected, topics::FOLLOWED).await?;
        if report.mirror.options.acls {
            source.describe_acls(&AclFilter::ANY).await?;
            target.describe_acls(&AclFilter::ANY).await?;
        }

        control::send(
            target,
            name,
            Command::Create(Box::new(report.mirror), login),
        )
        .await?;
        Ok(selected)
    })
}

/// Waits until the brokers have created the copies of `topics`. Fails with their reason if they
/// cannot; they keep trying.
pub fn until_created<'a>(
    target: &'a Client,
    name: &'a str,
    topics: &'a [TopicName],
    say: Say<'a>,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let missing = |report: &MirrorReport| {
            let topic = topics
                .iter()
                .find(|topic| !report.topics.contains_key(topic.as_str()))?;
            Some(format!("topic {topic} has no copy yet"))
        };
        let obstacle =
            |report: &MirrorReport| missing(report).filter(|_| report.problems.is_empty());

        let report = Retry::new(target.runtime(), CREATION_TIMEOUT, say)
            .until(target, name, &obstacle)
            .await?;
        match missing(&report) {
            Some(_) => refuse(report.problems.join("; ")),
            None => Ok(()),
        }
    })
}

/// Fails if a broker cannot load the login that the mirror has just got.
pub async fn check_login(target: &Client, name: &str) -> Result<()> {
    target.runtime().sleep(LOGIN_TIME).await;
    let mut problems = control::describe(target, name).await?.typed_problems();
    problems.retain(|problem| problem.kind == ProblemKind::Login);
    problems
        .pop()
        .map_or(Ok(()), |problem| refuse(problem.text))
}

/// Lets the mirror follow again, and its stopped partitions try again. Returns the partitions whose
/// loss was accepted.
pub fn resume<'a>(
    target: &'a Client,
    name: &'a str,
    accepts_loss: bool,
) -> BoxFuture<'a, Result<Vec<String>>> {
    Box::pin(async move {
        let report = control::describe(target, name).await?;
        if report.mirror.phase == Phase::Reversing {
            return refuse(format!(
                "mirror {name} is being reversed: repeat `milena mirror reverse`"
            ));
        }
        follow_again(target, name, &report).await?;

        let mut updates = Vec::new();
        let mut accepted = Vec::new();
        for (topic, partition, reported) in report.read_only().partitions() {
            let Some(reported) = reported else { continue };
            let after = reported.resumed(accepts_loss);
            if after.accepted_below != reported.state.accepted_below {
                accepted.push(format!("{topic}-{partition}"));
            }
            if after != reported.state {
                updates.push(Update {
                    topic_id: report.topics[topic].id.clone(),
                    partition,
                    leader_epoch: reported.leader_epoch,
                    before: reported.state.clone(),
                    after,
                });
            }
        }
        control::update(target, name, &updates).await?;
        Ok(accepted)
    })
}

/// Takes back a pause, or what an unfinished promotion has begun.
pub(crate) async fn follow_again(target: &Client, name: &str, report: &MirrorReport) -> Result<()> {
    control::enter(target, name, Phase::Following).await?;
    let begun = report.only(|topic| report.topics[topic].origin.wave == Some(Phase::Promoting));
    control::enter_wave(target, name, &begun, Phase::Following).await
}

/// Deletes the mirror. Before its cut-over, that needs `with_topics`, and deletes the copies.
///
/// # Rules
///
/// 1. **Only a topic that has never taken a client's write is deleted.** The list is made again after
///    the pause, since a promotion may have come in between.
/// 2. **No copy is deleted if one is protected.**
/// 3. **The mirror is paused first, and deleted last.** After a crash in between it creates no copy
///    again, and still lists the remaining ones for the next attempt.
pub fn delete<'a>(
    target: &'a Client,
    name: &'a str,
    with_topics: bool,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let known = control::describe(target, name).await?;
        if with_topics {
            deletable_copies(name, &known)?;

            // Otherwise the mirror would create them again.
            if known.mirror.phase != Phase::Restoring {
                control::enter(target, name, Phase::Paused).await?;
            }
            let report = control::describe(target, name).await?;
            let copies = deletable_copies(name, &report)?;
            check_deletable(target, &copies).await?;

            for topic in &copies {
                let is_original = report.topics[topic.as_str()].origin.is_adopted;
                always!(
                    !is_original && report.phase_of(topic.as_str()) != Phase::CutOver,
                    "rule 1: {topic} has only copied records"
                );
            }
            for deleted in target.delete_topics(&copies).await? {
                deleted.result.map_err(Error::Client)?;
            }
        }
        control::send(target, name, Command::Delete).await
    })
}

/// The topics that go with the mirror: all but those of its waves. Fails if one has more than it has
/// copied.
pub fn deletable_copies(name: &str, known: &MirrorReport) -> Result<Vec<TopicName>> {
    let copies = known.read_only().topics;
    let has_originals = copies.values().any(|topic| topic.origin.is_adopted);
    if known.mirror.phase == Phase::CutOver || has_originals {
        return refuse(format!(
            "the topics of mirror {name} may have records of their own, so --delete-topics \
             does not delete them"
        ));
    }

    Ok(copies
        .keys()
        .filter_map(|topic| TopicName::new(topic).ok())
        .collect())
}

/// Refuses if one of `topics` is protected, so that a procedure does not delete only the others.
pub(crate) async fn check_deletable(client: &Client, topics: &[TopicName]) -> Result<()> {
    const KEY: &str = "milena.deletion.protection";

    for (topic, settings) in client.topic_settings(topics, &[KEY]).await? {
        let protection = settings.into_iter().find(|setting| setting.name == KEY);
        let value = protection.and_then(|setting| setting.value);
        if value.is_some_and(|value| !value.trim().eq_ignore_ascii_case("false")) {
            return refuse(format!(
                "topic {topic} would be deleted or cut, but it is protected: set {KEY}=false, and \
                 repeat the command"
            ));
        }
    }
    Ok(())
}
