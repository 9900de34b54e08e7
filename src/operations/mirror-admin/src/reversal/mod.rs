//! Turns a mirror around after its cut-over, so that the old site copies from the new one. The names
//! are those of the reversed mirror: `target` is the old site, and `source` the new one. `forward` is
//! the first mirror, which stays on the new site.
//!
//! The records of a topic beyond the cut-over, its tail, are saved in another topic and then cut off.
//! Where what is left would not be the history of the new source, the topic is copied anew instead:
//! compaction, for one, may have removed older records in favour of the tail.
//!
//! # Rules
//!
//! The command keeps no state, and may die between any two steps. It is then repeated from its start.
//!
//! 1. **The new site is only read.** So every attempt finds the same cut-over in `forward`, and gives
//!    the topic for a tail the same name.
//! 2. **Only an original loses records**: a topic with the id that `forward` has copied from. Another
//!    topic of that name was created later, by an earlier attempt or by a client.
//! 3. **A tail is saved only once its topic is read-only and fully replicated.** Otherwise a record
//!    could be acknowledged after the saving, and be cut off unsaved.
//! 4. **A tail is removed only after each saved record is acknowledged.** After a crash before that,
//!    the topic is whole, and some records are saved twice. A stored order to cut proves that the
//!    saving was complete, so the next attempt skips that partition.
//! 5. **No tail is removed while a topic with a tail is protected or has a group's members.** These
//!    checks cover all topics before the first one changes.
//! 6. **A deleted topic needs no further step.** After a crash before its empty copy is created, the
//!    mirror creates that copy as for any new topic. Only the old site's settings of it are lost.
//! 7. **The mirror follows only when no log and no group is beyond the cut-over.** Until then it stays
//!    in the phase `Reversing`, in which nothing is copied. A group that had read into a tail would
//!    otherwise skip the records that take its place.

mod save;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{
    AclBinding, AclFilter, Client, Configured, NewTopic, PatternType, Permission, ResourceType,
};
use milena_mirror_requests::groups::{self, Commit, Written};
use milena_mirror_requests::topics::{self, Topics};
use milena_mirror_requests::{Error, Result, acls, control};
use milena_mirror_rules::protocol::Command;
use milena_mirror_rules::settings::is_compacted;
use milena_mirror_rules::{
    Login, Mirror, MirrorReport, Options, PartitionReport, Phase, Source, TopicReport,
};
use milena_probe::always;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, Isolation, Offset, TopicName, TopicPartition};

use crate::audit::{Audit, Depth, Kind, audit};
use crate::batches::{first_difference, readable};
use crate::lifecycle::check_deletable;
use crate::pair::{Pair, Retry, Say, ends, refuse, starts};
use crate::promotion::first_closed;

const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Connect and SQL stop within this time once their own topics are read-only.
const READERS_TIMEOUT: Duration = Duration::from_secs(20);
const ACLS_PER_COMMAND: usize = 500;

/// A topic of the old source with records that the new source lacks.
#[derive(Clone, Debug)]
pub struct Tail {
    /// Its name.
    pub topic: TopicName,
    /// The topic that gets those records, in the same partitions.
    pub saved_in: TopicName,
    /// Why the topic is copied anew. `None` if only its tail is cut off.
    pub replaced_because: Option<&'static str>,
}

/// What a reversal does.
#[derive(Clone, Debug, Default)]
pub struct Reversal {
    /// The tails that it saves.
    pub tails: Vec<Tail>,
    /// The audit of the first mirror, whose source is the old one.
    pub audit: Audit,
}

/// What [`reverse`] would do. It changes nothing.
pub fn plan_reversal<'a>(pair: Pair<'a>, say: Say<'a>) -> BoxFuture<'a, Result<Reversal>> {
    Box::pin(async move {
        let forward = forward_mirror(pair).await?;
        if !is_needed(pair, &forward).await? {
            return Ok(Reversal::default());
        }

        let (mut reversal, _) = plan(pair, &forward, say).await?;
        for reader in readers(pair.target, &forward, &reversal.tails).await? {
            reversal.audit.add(Kind::InUse, reader);
        }
        Ok(reversal)
    })
}

/// Creates a mirror of the same name on the old source, which reaches the new one at `servers`.
pub fn reverse<'a>(
    pair: Pair<'a>,
    servers: Vec<String>,
    login: Login,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Reversal>> {
    Box::pin(async move {
        let Pair { name, target, .. } = pair;
        let forward = forward_mirror(pair).await?;
        if !is_needed(pair, &forward).await? {
            return Ok(Reversal::default());
        }

        let (mut reversal, options) = plan(pair, &forward, say).await?;
        for finding in &reversal.audit.findings {
            say(&finding.to_string());
        }
        begin(pair, &forward, options, servers, login).await?;

        let originals = originals(target, &forward).await?;
        for (topic, original) in &originals {
            let mut origin =
                topics::origin(target, name, forward.topics[topic.as_str()].id.clone());
            origin.is_adopted = true;
            control::send(
                target,
                name,
                Command::Adopt(original.id.to_string(), origin),
            )
            .await?;
        }
        let unsettled = |report: &MirrorReport| first_unsettled(report, &originals);
        let settled = Retry::new(target.runtime(), SETTLE_TIMEOUT, say)
            .until(target, name, &unsettled)
            .await?;

        // Until now, producers could still make tails.
        reversal.tails = Box::pin(tails(pair, &forward, &originals)).await?;
        let mut retry = Retry::new(target.runtime(), READERS_TIMEOUT, say);
        while let Some(reader) = readers(target, &forward, &reversal.tails).await?.pop() {
            retry
                .after(Error::Refused(format!(
                    "the topics are read-only now, but {reader}"
                )))
                .await?;
        }

        for tail in &reversal.tails {
            let first = originals[&tail.topic].partitions.values().next();
            let factor = first.map_or(-1, |partition| partition.replicas.len() as i16);
            let own = &settled.topics[tail.topic.as_str()];
            let copy = &forward.topics[tail.topic.as_str()];
            Box::pin(remove_tail(pair, tail, factor, own, copy, say)).await?;
        }

        let mut present = target.list_topics().await?.topics;
        present.retain(|topic, _| forward.topics.contains_key(topic.as_str()));
        let unready = |report: &MirrorReport| first_unready(report, &forward, &present);
        let ready = Retry::new(target.runtime(), SETTLE_TIMEOUT, say)
            .until(target, name, &unready)
            .await?;

        // Groups that have read into a tail go back to the end of the log (rule 7).
        let own = groups::read(target, &ready.with_all_groups()).await?;
        let logs = groups::ranges(&ready, |reported| Some(reported.end));
        let kept = groups::write(target, &own, &logs, Commit::Changed, &mut Written::new()).await?;
        if let Some(problem) = own.failures.first().or(kept.first()) {
            return refuse(format!("{problem}; repeat the command"));
        }

        control::enter(target, name, Phase::Following).await?;
        Ok(reversal)
    })
}

/// Saves a tail and removes it. `own` is its topic on the old site, and `copy` that on the new site.
async fn remove_tail(
    pair: Pair<'_>,
    tail: &Tail,
    factor: i16,
    own: &TopicReport,
    copy: &TopicReport,
    say: Say<'_>,
) -> Result<()> {
    let Pair { name, target, .. } = pair;
    let topic = &tail.topic;
    always!(is_settled(own), "rule 3: {topic} takes no more records");

    say(&format!("saving the tail of {topic} in {}", tail.saved_in));
    Box::pin(save::save(pair, tail, factor, own, copy, say)).await?;

    // Saving can take hours, and a topic is deleted by its name. Meanwhile a second command may have
    // finished the reversal, and the name may belong to a topic with new records (rule 2).
    let changed = |report: &MirrorReport| {
        let present = report.topics.get(topic.as_str());
        let is_original = present.is_some_and(|present| present.id == copy.origin.source_id);
        (!is_original || report.mirror.phase != Phase::Reversing)
            .then(|| format!("another command has changed topic {topic}; repeat this one"))
    };
    Retry::new(target.runtime(), SETTLE_TIMEOUT, say)
        .until(target, name, &changed)
        .await?;

    match tail.replaced_because {
        Some(_) => replace(pair, topic, factor, copy).await,
        None => control::send(target, name, truncation(own, copy)).await,
    }
}

/// Also returns the options of the reversed mirror.
async fn plan(pair: Pair<'_>, forward: &MirrorReport, say: Say<'_>) -> Result<(Reversal, Options)> {
    say("auditing the first mirror: `the source` is this cluster, and `here` the other one");
    let first_way = Pair {
        name: pair.name,
        source: pair.target,
        target: pair.source,
    };
    let mut audit = audit(first_way, forward, None, Depth::None, say).await?;

    let before = &forward.mirror.options;
    let mut after = reversed(before);
    if after.acls
        && let Some(grant) = first_broad_grant(pair, forward).await?
    {
        after.acls = false;
        audit.add(
            Kind::WiderRight,
            format!(
                "ACLs follow only after `milena mirror alter --acls`, which would create {grant}"
            ),
        );
    }

    let mut dropped = Vec::new();
    dropped.extend(
        before
            .follow_deletions
            .then(|| "--follow-deletions".to_owned()),
    );
    dropped.extend(
        before
            .replication_factor
            .map(|factor| format!("--replication-factor {factor}")),
    );
    for (key, value) in &before.settings {
        if after.settings.get(key) != Some(value) {
            dropped.push(format!("--set {key}={value}"));
        }
    }
    for option in dropped {
        audit.add(
            Kind::Note,
            format!("{option} was chosen for the other cluster, and is not taken over"),
        );
    }

    let originals = originals(pair.target, forward).await?;
    let own = control::list(pair.target).await?.remove(pair.name);
    for topic in pair.target.list_topics().await?.topics.keys() {
        let is_replaced = own
            .as_ref()
            .is_some_and(|own| own.topics.contains_key(topic.as_str()));
        if forward.topics.contains_key(topic.as_str())
            && !originals.contains_key(topic)
            && !is_replaced
        {
            return refuse(created_anew(topic));
        }
    }

    let tails = Box::pin(tails(pair, forward, &originals)).await?;

    let copies = groups::ranges(forward, |reported| Some(reported.end));
    for (partition, start) in starts(pair.target, &originals).await? {
        if copies
            .get(&partition)
            .is_some_and(|copy| copy.start < start)
        {
            audit.add(
                Kind::Note,
                format!(
                    "{partition}: only the other side has the offsets below {start}; to get them, \
                     delete the topic on the old site after the reversal"
                ),
            );
        }
    }
    Ok((Reversal { tails, audit }, after))
}

/// A grant that only the new source has, and that could open more here than the mirrored topics.
async fn first_broad_grant(pair: Pair<'_>, forward: &MirrorReport) -> Result<Option<AclBinding>> {
    let there = pair.source.describe_acls(&AclFilter::ANY).await?;
    let here = pair.target.describe_acls(&AclFilter::ANY).await?;
    let mut coming = acls::copied(&there, forward, &Topics::new()).into_iter();
    Ok(coming.find(|acl| {
        acl.permission == Permission::Allow && !is_for_one_name(acl) && !here.contains(acl)
    }))
}

fn is_for_one_name(acl: &AclBinding) -> bool {
    acl.pattern_type == PatternType::Literal && acl.name != "*"
}

/// A sentence for each group with members on a topic with a tail. They would lose their position,
/// and read the whole topic again or skip records.
async fn readers(target: &Client, forward: &MirrorReport, tails: &[Tail]) -> Result<Vec<String>> {
    let has_tail = |topic: &str| tails.iter().any(|tail| tail.topic.as_str() == topic);
    let found = groups::read(target, &forward.only(has_tail).with_all_groups()).await?;

    let mut readers = found.failures;
    for (id, described) in target
        .describe_groups(&Vec::from_iter(found.with_members))
        .await?
    {
        let members = match described {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Vec::new(),
            described => described?.members,
        };
        let mut assigned = members
            .iter()
            .flat_map(|member| member.assignment.iter().flatten());
        if found.offsets.contains_key(&id)
            || assigned.any(|partition| has_tail(partition.topic.as_str()))
        {
            readers.push(format!(
                "group {id} reads a topic that loses its tail: stop its members, and \
                 repeat the command"
            ));
        }
    }
    Ok(readers)
}

/// The mirror on the new source, which knows where the two histories part.
async fn forward_mirror(pair: Pair<'_>) -> Result<MirrorReport> {
    let name = pair.name;
    let forward = control::describe(pair.source, name).await?;
    let own_id = pair.target.describe_cluster().await?.cluster_id;
    if own_id.as_ref() != Some(&forward.mirror.source.cluster_id) {
        return refuse(format!("this cluster was not the source of mirror {name}"));
    }
    if forward.mirror.phase != Phase::CutOver {
        return refuse(format!(
            "mirror {name} must be promoted or failed over first"
        ));
    }
    match first_closed(&forward) {
        Some(reason) => refuse(reason),
        None => Ok(forward),
    }
}

/// Returns false if the reversal is complete already.
async fn is_needed(pair: Pair<'_>, forward: &MirrorReport) -> Result<bool> {
    let Pair {
        name,
        source,
        target,
    } = pair;
    let Some(own) = control::list(target).await?.remove(name) else {
        return Ok(true);
    };
    if source.describe_cluster().await?.cluster_id.as_ref() != Some(&own.mirror.source.cluster_id) {
        return refuse(format!(
            "this cluster has a mirror {name} of another source"
        ));
    }

    match own.mirror.phase {
        // After a way there and back, both sides have a mirror that is cut over.
        Phase::CutOver if newest_copy(&own) > newest_copy(forward) => {
            refuse("this cluster was promoted last: reverse the other one")
        }
        Phase::CutOver | Phase::Reversing => Ok(true),
        _ => Ok(false),
    }
}

/// Creates the reversed mirror, unless an interrupted command has done so.
async fn begin(
    pair: Pair<'_>,
    forward: &MirrorReport,
    options: Options,
    servers: Vec<String>,
    login: Login,
) -> Result<()> {
    let Pair {
        name,
        source,
        target,
    } = pair;
    let phase = control::list(target)
        .await?
        .remove(name)
        .map(|own| own.mirror.phase);
    if phase == Some(Phase::CutOver) {
        control::send(target, name, Command::Delete).await?;
    }

    if phase != Some(Phase::Reversing) {
        let cluster_id = source
            .describe_cluster()
            .await?
            .cluster_id
            .unwrap_or_default();
        let mirror = Mirror {
            source: Source {
                servers,
                cluster_id,
            },
            options,
            phase: Phase::Reversing,
        };
        control::send(target, name, Command::Create(Box::new(mirror), login)).await?;
    }

    // The mirror takes over the ACLs of single mirrored topics, so that a revocation on the new site
    // applies here too. Broader ACLs may serve applications that never moved, and are left alone.
    let mut owned = Vec::new();
    if forward.mirror.options.acls {
        for acl in target.describe_acls(&AclFilter::ANY).await? {
            if acl.resource_type == ResourceType::Topic
                && is_for_one_name(&acl)
                && acls::is_owned(&acl, forward)
            {
                owned.push(acls::key(&acl));
            }
        }
    }
    for acls in owned.chunks(ACLS_PER_COMMAND) {
        control::send(target, name, Command::OwnAcls(acls.to_vec())).await?;
    }
    Ok(())
}

/// Some options were chosen for the other cluster. Its own retention may be shorter, and must not
/// delete the history here.
fn reversed(forward: &Options) -> Options {
    let mut settings = forward.settings.clone();
    settings.retain(|key, _| key.starts_with("retention."));
    settings
        .values_mut()
        .for_each(|limit| *limit = "-1".to_owned());
    Options {
        replication_factor: None,
        follow_deletions: false,
        settings,
        ..forward.clone()
    }
}

fn newest_copy(report: &MirrorReport) -> Option<i64> {
    report
        .topics
        .values()
        .map(|topic| topic.origin.since_ms)
        .max()
}

/// The topics from which `forward` has copied. One that was replaced has another id.
async fn originals(target: &Client, forward: &MirrorReport) -> Result<Topics> {
    let mut topics = target.list_topics().await?.topics;
    topics.retain(|name, topic| {
        let copy = forward.topics.get(name.as_str());
        copy.is_some_and(|copy| copy.origin.source_id == topic.id.to_string())
    });
    Ok(topics)
}

/// Whether a topic is read-only and replicated. A leader reports a partition only once it refuses writes.
fn is_settled(topic: &TopicReport) -> bool {
    topic.partitions.iter().all(|reported| {
        reported
            .as_ref()
            .is_some_and(|reported| reported.committed == reported.end)
    })
}

fn first_unsettled(report: &MirrorReport, originals: &Topics) -> Option<String> {
    let topic = originals.keys().find(|topic| {
        let copy = report.topics.get(topic.as_str());
        !copy.is_some_and(is_settled)
    })?;
    Some(format!("topic {topic} is not read-only and replicated yet"))
}

/// The first of the `present` topics that cannot follow the new source yet.
fn first_unready(
    report: &MirrorReport,
    forward: &MirrorReport,
    present: &Topics,
) -> Option<String> {
    for topic in present.keys() {
        // A client that still runs here can create a topic again while it is being replaced.
        let Some(own) = report.topics.get(topic.as_str()) else {
            return Some(created_anew(topic));
        };

        for (own, copy) in own
            .partitions
            .iter()
            .zip(&forward.topics[topic.as_str()].partitions)
        {
            if !matches!((own, copy), (Some(own), Some(copy)) if own.end <= copy.copied_end()) {
                return Some(format!(
                    "topic {topic} has no leader, or still has its tail"
                ));
            }
        }
    }
    None
}

fn created_anew(topic: &TopicName) -> String {
    format!(
        "topic {topic} was created anew on the old site, and takes writes: stop its producers, \
         save its records, delete it, and repeat the command"
    )
}

fn truncation(own: &TopicReport, forward: &TopicReport) -> Command {
    let mut ends = Vec::new();
    for (index, copy) in (0..).zip(&forward.partitions).take(own.partitions.len()) {
        ends.extend(copy.as_ref().map(|copy| (index, copy.copied_end())));
    }
    Command::Truncate(own.id.clone(), ends)
}

/// What a partition needs before it can follow. A topic takes the greatest need of its partitions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Nothing,
    Cut,
    Replacement(&'static str),
}

/// Decides about a partition that ends at `end` here.
async fn need_of(
    pair: Pair<'_>,
    partition: &TopicPartition,
    end: Offset,
    copy: &PartitionReport,
) -> Result<Need> {
    let cut = copy
        .state
        .cut
        .as_ref()
        .expect("the first mirror is cut over");
    let kept_end = end.min(Offset(cut.end));

    // This cluster may have lost records in its outage, and taken others at their offsets.
    let start = readable(pair.target, partition, Isolation::ReadUncommitted)
        .await?
        .start;
    let last = kept_end.plus(-1).max(start).max(Offset(copy.start))..kept_end;
    let difference = first_difference(
        [pair.source, pair.target],
        partition,
        last.clone(),
        true,
        &|_| {},
    )
    .await?;
    if difference.is_some() || copy.state.differs_at.is_some() {
        return Ok(Need::Replacement("its records differ before the cut-over"));
    }

    // It may also have acknowledged a transaction that the failover has aborted.
    if end == kept_end && cut.aborted_count == 0 {
        return Ok(Need::Nothing);
    }
    if start > kept_end || (last.is_empty() && start < kept_end) {
        return Ok(Need::Replacement("the two sides have no record in common"));
    }

    // A log does not open the transaction of an expired producer again, and would miss its abort.
    if cut.aborted_count > 0 {
        let known = pair
            .target
            .describe_producers(&BTreeSet::from([partition.clone()]))
            .await?;
        let ids = BTreeSet::from_iter(known.values().flatten().map(|producer| producer.id.get()));
        let remembered = cut
            .aborted
            .iter()
            .filter(|open| ids.contains(&open.producer_id));
        if remembered.count() < cut.aborted_count {
            return Ok(Need::Replacement(
                "the producer of an aborted transaction has expired",
            ));
        }
    }
    Ok(Need::Cut)
}

async fn tails(pair: Pair<'_>, forward: &MirrorReport, originals: &Topics) -> Result<Vec<Tail>> {
    let mut needs = BTreeMap::new();
    for (at, end) in ends(pair.target, originals, Isolation::ReadUncommitted).await? {
        let copies = &forward.topics[at.topic.as_str()].partitions;
        let need = match copies.get(at.partition.get() as usize) {
            Some(Some(copy)) => need_of(pair, &at, end, copy).await?,
            _ => Need::Replacement("the other side has fewer partitions"),
        };
        let of_topic = needs.entry(at.topic).or_insert(need);
        *of_topic = need.max(*of_topic);
    }
    needs.retain(|_, need| *need != Need::Nothing);
    check_deletable(pair.target, &Vec::from_iter(needs.keys().cloned())).await?;

    let mut tails = Vec::new();
    for (topic, need) in needs {
        let settings = topics::values(
            pair.target
                .settings(Configured::Topic(topic.as_str()))
                .await?,
        );
        let is_tiered = settings
            .get("remote.storage.enable")
            .is_some_and(|value| value == "true");
        let replaced_because = match need {
            Need::Replacement(reason) => Some(reason),
            _ if is_compacted(&settings) => Some("it is compacted"),
            _ if is_tiered => Some("its tail may be in the object store"),
            _ => None,
        };

        // The id of the copy and its age keep the tails of several reversals apart.
        let copy = &forward.topics[topic.as_str()];
        let name = format!(
            "{:.220}.tail-{:.8}-{}",
            topic.as_str(),
            copy.id,
            copy.origin.since_ms / 1_000
        );
        let saved_in = TopicName::new(&name).map_err(|error| Error::Refused(error.to_string()))?;
        tails.push(Tail {
            topic,
            saved_in,
            replaced_because,
        });
    }
    Ok(tails)
}

/// Replaces a topic by an empty copy with its settings. After an interruption in between, the mirror
/// creates the copy like that of any new topic.
async fn replace(
    pair: Pair<'_>,
    name: &TopicName,
    factor: i16,
    forward: &TopicReport,
) -> Result<()> {
    let target = pair.target;
    let mut topic = NewTopic::new(name.as_str(), forward.partitions.len() as i32, factor);
    for setting in target.settings(Configured::Topic(name.as_str())).await? {
        if setting.is_own
            && setting.name != "milena.remote.restore.from"
            && let Some(value) = setting.value
        {
            topic.configs.push((setting.name, value));
        }
    }

    for deleted in target.delete_topics(std::slice::from_ref(name)).await? {
        deleted.result?;
    }
    let origin = topics::origin(target, pair.name, forward.id.clone());
    create(target, topics::as_copy(topic, &origin)).await
}

async fn create(target: &Client, topic: NewTopic) -> Result<()> {
    match target
        .create_topics(&[topic])
        .await?
        .pop()
        .map(|created| created.result)
    {
        Some(Err(error)) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
            Err(error.into())
        }
        _ => Ok(()),
    }
}
