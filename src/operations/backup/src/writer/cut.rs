//! Finds a *cut*: an end for each partition, and the offsets of the groups, that fit together.
//!
//! The markers of a commit reach its partitions one by one, and its offsets become visible at yet
//! another time. So the brokers of a Milena hold new commits and finish the decided ones, before
//! they read the ends. Each transaction is then committed everywhere or nowhere, and a restore aborts
//! the open ones. The groups are read before the hold, and brought up to the cut after it.
//!
//! Another Kafka cannot hold. There the groups are read first, and the ends once the commits of that
//! moment are complete. A program then repeats work after a restore, but skips none.
//!
//! A cut fails if a topic is created or deleted meanwhile, and a test suite does that all the time.
//! So the next attempts keep to the topics that existed after the failure. They may leave out a
//! younger topic if it is empty or gone, since no transaction or offset of the cut refers to it then.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::Client;
use milena_mirror_requests::control;
use milena_mirror_requests::source::{EARLIEST, LATEST, Route, list_offsets};
use milena_mirror_requests::topics::FOLLOWED;
use milena_mirror_rules::Phase;
use milena_mirror_rules::backup::BackupRequest;
use milena_mirror_rules::patterns::listed;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, Instant, NodeId, TopicName, TopicPartition};

use super::commits::{Commits, does_not_complete};
use super::job::{Patterns, TURNS, Turn};
use super::layout::{Layout, Offsets, Topic};
use super::{groups, hold, ownership};
use crate::error::{Error, Result, unavailable};
use crate::format::{Part, State, TopicSettings};
use crate::{logins, policies, settings};

const PARTITIONS_PER_REQUEST: usize = 2_000;
const TOPICS_PER_REQUEST: usize = 200;

/// Kafka logs an error for each hold. It is asked again only because it may have been replaced.
const HOLD_RETRY_DELAY: Duration = Duration::from_secs(3_600);

/// After so long, checkpoints go on without a topic that cannot be read. It is tried again as often.
pub(super) const TOPIC_PATIENCE: Duration = Duration::from_secs(30);

/// After so long, a topic that could not be asked has its logs, or has left the listings.
const SETTLING_TIME: Duration = Duration::from_millis(100);

const NEVER_SAVED: &str = "delegation tokens, mirrors, and the settings of single brokers";

pub(super) struct CheckpointTarget {
    pub layout: Layout,
    pub starts: Offsets,
    pub ends: Offsets,
    pub settings: BTreeMap<String, TopicSettings>,
    pub state: State,
    /// The parts that the cluster has not given, and why.
    pub withheld: BTreeMap<Part, String>,
    /// The groups whose settings the login may not read.
    pub hidden_settings: Vec<String>,
    /// The cut has all that happened before this time,
    pub began_ms: i64,
    /// and nothing that happened after this one.
    pub ended_ms: i64,
}

pub(super) struct Cutter<'a> {
    pub client: &'a Client,
    pub patterns: Patterns,
    /// The brokers are not asked to hold before this time. `None`: never.
    pub next_hold: Option<Instant>,
    pub commits: Commits,
    /// Whether the last attempt has failed.
    pub has_failed: bool,
    /// Since when each cut has been outrun by a new topic with records.
    pub outrun_since: Option<Instant>,
}

impl Cutter<'_> {
    pub fn cut(&mut self) -> BoxFuture<'_, Result<CheckpointTarget>> {
        Box::pin(async move {
            if !std::mem::replace(&mut self.has_failed, true) {
                self.patterns.elders = None;
            } else if self.patterns.elders.is_none() {
                self.patterns.elders = Some(Layout::list(self.client).await?);
            }

            let client = self.client;
            let clock = &client.runtime().clock;
            let began_ms = clock.wall().get();
            let layout = self.survey().await?;

            // Streams deletes what it has committed, so a later start could lie beyond its group.
            let starts = offsets(client, &layout, &TURNS, EARLIEST).await?;
            let mut state = State::default();
            let ends = self.read_in_hold(&layout, &mut state).await?;

            let settings = read_settings(client, &layout).await?;
            let (withheld, hidden_settings) =
                Box::pin(read_parts(client, layout.brokers[0], &mut state)).await?;
            state.metadata_offset = ownership::metadata_offset(client).await?;
            Box::pin(self.confirm(&layout, &mut state)).await?;
            self.has_failed = false;

            state.cluster_id.clone_from(&layout.cluster_id);
            state.schema_topics = Some(layout.of_turn(Turn::Schemas));
            for name in &layout.others {
                if layout.young.contains_key(name) {
                    state
                        .left_out
                        .push(format!("topic {name}, which was created a moment ago"));
                } else if self.patterns.restoring.contains(name.as_str()) {
                    state.restoring.insert(name.to_string());
                    state
                        .left_out
                        .push(format!("topic {name}, whose restore is unfinished"));
                } else if let Some(reason) = self.patterns.stuck.get(name.as_str()) {
                    note_stuck(&mut state, name.as_str(), reason.clone());
                } else {
                    state.excluded.insert(name.to_string());
                    state.left_out.push(format!("topic {name}"));
                }
            }
            state.left_out.push(NEVER_SAVED.to_owned());
            Ok(CheckpointTarget {
                layout,
                starts,
                ends,
                settings,
                state,
                withheld,
                hidden_settings,
                began_ms,
                ended_ms: clock.wall().get(),
            })
        })
    }

    /// Fails unless the brokers still tell `layout`, and no younger topic has records. If every cut
    /// meets such a topic, checkpoints go on without it in the end, as without one that is stuck.
    async fn confirm(&mut self, layout: &Layout, state: &mut State) -> Result<()> {
        let client = self.client;
        let mut filled = Vec::new();
        for (name, topic) in layout
            .confirm(client, &self.patterns, &layout.brokers)
            .await?
        {
            if !is_empty(client, topic.as_ref()).await {
                filled.push(name);
            }
        }

        if !filled.is_empty() {
            client.runtime().sleep(SETTLING_TIME).await;
            let young = layout
                .confirm(client, &self.patterns, &layout.brokers)
                .await?;
            for name in std::mem::take(&mut filled) {
                if let Some(topic) = young.get(&name)
                    && !is_empty(client, topic.as_ref()).await
                {
                    filled.push(name);
                }
            }
        }

        let Some(first) = filled.first() else {
            self.outrun_since = None;
            return Ok(());
        };
        let now = client.runtime().clock.now();
        if now.since(*self.outrun_since.get_or_insert(now)) < TOPIC_PATIENCE {
            self.patterns.elders = None;
            return unavailable(format!("topic {first} has just appeared"));
        }

        for name in filled {
            let reason = format!("topic {name} was created and written during the checkpoint");
            note_stuck(state, name.as_str(), reason);
        }
        Ok(())
    }

    /// Leaves out the topics that a restore is filling. A login that may not ask finds them unreadable.
    async fn survey(&mut self) -> Result<Layout> {
        let layout = Layout::survey(self.client, &self.patterns).await?;
        let mirrors = match control::list_if_used(self.client, layout.brokers[0])
            .await
            .map_err(Error::from)
        {
            Err(Error::Refused(_)) => BTreeMap::new(),
            mirrors => mirrors?,
        };

        let restores = mirrors
            .into_values()
            .filter(|report| report.mirror.phase == Phase::Restoring);
        let restoring = BTreeSet::from_iter(restores.flat_map(|report| report.topics.into_keys()));
        if restoring == self.patterns.restoring {
            return Ok(layout);
        }
        self.patterns.restoring = restoring;
        Layout::survey(self.client, &self.patterns).await
    }

    async fn read_in_hold(&mut self, layout: &Layout, state: &mut State) -> Result<Offsets> {
        let client = self.client;
        let commits = &mut self.commits;

        // Records are saved all the same. The groups keep the offsets of the last checkpoint.
        if let Some(reason) = self.patterns.stuck_coordinators() {
            let what = format!("the backup cannot read groups and commits ({reason})");
            state.stale.insert(Part::Groups, what);

            let mut ends = Offsets::new();
            for turn in TURNS {
                ends.extend(offsets(client, layout, &[turn], LATEST).await?);
            }
            return Ok(ends);
        }

        // Once a topic is left out, the checkpoint cannot have whole transactions, so waiting gains nothing.
        let patience = if self.patterns.stuck.is_empty() {
            TOPIC_PATIENCE
        } else {
            Duration::ZERO
        };
        let stuck = commits.find_stuck(client, layout, patience).await?;
        if let Some(id) = &stuck {
            let reason = does_not_complete(id);
            tracing::warn!("{reason}, so this checkpoint may have parts of transactions");
        }

        let now = client.runtime().clock.now();
        if stuck.is_some() || self.next_hold.is_none_or(|next| now < next) {
            return read_groups_and_ends(client, commits, layout, state).await;
        }

        // With a commit that is stuck, each hold would delay all others for nothing.
        commits.until_complete(client).await?;

        if let Some(bookmarks) = hold::ask_all(client, layout, BackupRequest::Bookmarks).await? {
            read_groups(client, layout, state).await?;
            let (ends, changes) = hold::cut(client, layout, bookmarks).await?;
            groups::update(state, changes);
            state.has_whole_transactions = true;
            return Ok(ends);
        }

        // The brokers of an earlier release only hold, and the reading is left to the backup.
        let tell_all = |request| hold::ask_all::<()>(client, layout, request);
        let id = client.runtime().entropy.next_u64();
        let held = async {
            state.has_whole_transactions = tell_all(BackupRequest::Begin(id)).await?.is_some();
            read_groups_and_ends(client, commits, layout, state).await
        };
        let ends = held.await;
        let released = tell_all(BackupRequest::End(id)).await;

        let ends = ends?;
        if released?.is_some() != state.has_whole_transactions {
            return Err(hold::changing());
        }
        if !state.has_whole_transactions {
            self.next_hold = Some(now.after(HOLD_RETRY_DELAY));
        }
        Ok(ends)
    }
}

async fn read_groups_and_ends(
    client: &Client,
    commits: &mut Commits,
    layout: &Layout,
    state: &mut State,
) -> Result<Offsets> {
    read_groups(client, layout, state).await?;

    let mut ends = Offsets::new();
    for turn in TURNS {
        if turn == Turn::Records && !state.has_whole_transactions {
            commits.until_complete(client).await?;
        }
        ends.extend(offsets(client, layout, &[turn], LATEST).await?);
    }
    Ok(ends)
}

async fn read_groups(client: &Client, layout: &Layout, state: &mut State) -> Result<()> {
    groups::read(client, &layout.brokers, state).await?;
    if !state.share_groups.is_empty() {
        let ends = offsets(client, layout, &TURNS, LATEST).await?;
        groups::read_shared(client, &ends, state).await?;
    }
    Ok(())
}

/// Notes that the checkpoint has `topic` only as it was before.
pub(super) fn note_stuck(state: &mut State, topic: &str, reason: String) {
    state
        .left_out
        .push(format!("the newer records of topic {topic} ({reason})"));
    state.stuck.insert(topic.to_owned(), reason);
    state.has_whole_transactions = false;
}

/// Whether `topic` is known never to have had a record.
async fn is_empty(client: &Client, topic: Option<&Topic>) -> bool {
    let Some(topic) = topic else {
        return false;
    };
    let ends = offsets_of(client, vec![topic], LATEST).await;
    ends.is_ok_and(|ends| ends.values().all(|end| *end == 0))
}

async fn offsets(
    client: &Client,
    layout: &Layout,
    turns: &[Turn],
    timestamp: i64,
) -> Result<Offsets> {
    let mut topics = Vec::from_iter(layout.topics.values());
    topics.retain(|topic| topic.turn.is_some_and(|turn| turns.contains(&turn)));
    offsets_of(client, topics, timestamp).await
}

async fn offsets_of(client: &Client, topics: Vec<&Topic>, timestamp: i64) -> Result<Offsets> {
    let mut by_leader = BTreeMap::<NodeId, Vec<(&TopicPartition, &Route)>>::new();
    for topic in topics {
        for led in &topic.partitions {
            by_leader
                .entry(led.leader)
                .or_default()
                .push((&led.name, &led.route));
        }
    }

    let mut questions = Vec::new();
    for (leader, partitions) in &by_leader {
        for wanted in partitions.chunks(PARTITIONS_PER_REQUEST) {
            questions.push(async move {
                let found =
                    list_offsets(&client.connection(*leader).await?, wanted, timestamp).await?;
                Ok::<_, Error>(wanted.iter().zip(found))
            });
        }
    }

    let mut all = Offsets::new();
    for answer in join_all(questions).await {
        for (&(name, _), offset) in answer? {
            if offset.get() < 0 {
                return unavailable(format!("the leader of {name} does not know its offsets"));
            }
            all.insert(name.clone(), offset.get());
        }
    }
    Ok(all)
}

async fn read_settings(
    client: &Client,
    layout: &Layout,
) -> Result<BTreeMap<String, TopicSettings>> {
    let mut settings = BTreeMap::new();
    let names = Vec::from_iter(layout.saved().into_iter().map(|(name, _)| name.clone()));
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let mut described = match client.topic_settings(names, &[]).await {
            Err(error) if error.is_denied() => {
                return Err(first_denied(client, names).await.unwrap_or(error.into()));
            }
            other => other?,
        };
        for name in names {
            let Some(all) = described.remove(name).filter(|all| !all.is_empty()) else {
                return unavailable(format!("a broker does not know the settings of {name}"));
            };

            let mut saved = TopicSettings::default();
            for setting in all {
                let Some(value) = setting.value else { continue };
                if setting.is_own {
                    saved.own.insert(setting.name, value);
                } else if FOLLOWED.contains(&setting.name.as_str()) {
                    saved.inherited.insert(setting.name, value);
                }
            }
            settings.insert(name.to_string(), saved);
        }
    }
    Ok(settings)
}

/// Finds the topic whose settings are denied. A call for several topics fails as a whole.
async fn first_denied(client: &Client, names: &[TopicName]) -> Option<Error> {
    for name in names.chunks(1) {
        if let Err(error) = client.topic_settings(name, &[]).await
            && error.code() == Some(ErrorCode::TopicAuthorizationFailed)
        {
            return Some(Error::Unreadable {
                topic: name[0].to_string(),
                reason: error.to_string(),
            });
        }
    }
    None
}

/// Reads ACLs, quotas, settings and users. A hosted service may refuse them; the backup then notes
/// what is missing, and saves the rest.
async fn read_parts(
    client: &Client,
    broker: NodeId,
    state: &mut State,
) -> Result<(BTreeMap<Part, String>, Vec<String>)> {
    let mut withheld = Withheld::default();
    let acls = withheld.note(Part::Acls, "ACLs", policies::acls(client).await)?;
    state.lacks_acls = !withheld.0.is_empty();
    state.quotas = withheld.note(Part::Quotas, "quotas", policies::quotas(client).await)?;
    state.cluster_settings = withheld.note(
        Part::ClusterSettings,
        "settings of the cluster",
        settings::of_cluster(client).await,
    )?;
    let (group_settings, hidden) = withheld.note(
        Part::GroupSettings,
        "settings of groups",
        settings::of_groups(client).await,
    )?;
    state.group_settings = group_settings;
    if !hidden.is_empty() {
        state.left_out.push(format!(
            "the settings of the groups {}, which need DescribeConfigs",
            listed(&hidden)
        ));
    }
    state.users = withheld.note(Part::Users, "SCRAM users", logins::users(client).await)?;
    let mut saved_logins = Some(Vec::new());
    if !state.users.is_empty() {
        saved_logins = withheld.note(Part::Logins, "logins", logins::read(client, broker).await)?;
    }

    let Withheld(mut withheld) = withheld;
    state.left_out.extend(withheld.values().cloned());

    // These two are usual, and count only if the checkpoint before had more.
    if acls.is_none() {
        withheld
            .entry(Part::Acls)
            .or_insert_with(|| "the ACLs (the cluster has no authorizer)".to_owned());
    }
    if saved_logins.is_none() {
        withheld
            .entry(Part::Logins)
            .or_insert_with(|| format!("the logins ({} is off)", logins::SETTING));
    }
    state.acls = acls.unwrap_or_default();
    state.logins = saved_logins.unwrap_or_default();

    if state.lacks_acls || !state.acls.is_empty() {
        state
            .left_out
            .push("any topic or group that the login may not describe".to_owned());
    }
    Ok((withheld, hidden))
}

#[derive(Default)]
struct Withheld(BTreeMap<Part, String>);

impl Withheld {
    /// What was `read`, or nothing if the cluster has refused it.
    fn note<T: Default>(&mut self, part: Part, noun: &str, read: Result<T>) -> Result<T> {
        let Err(Error::Refused(reason)) = &read else {
            return read;
        };
        self.0.insert(part, format!("the {noun} ({reason})"));
        Ok(T::default())
    }
}
