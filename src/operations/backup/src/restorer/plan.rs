//! Chooses a checkpoint and its topics, and checks that the cluster has room for them. This changes
//! nothing.

use std::collections::BTreeMap;

use milena_batch::crc32c;
use milena_client::{Client, Cluster, CommittedOffset, CommittedOffsets};
use milena_config::{RESTORE_FROM, topic_key};
use milena_mirror_requests::control;
use milena_mirror_requests::topics::{FOLLOWED, SEGMENT_BYTES_MIN};
use milena_mirror_rules::patterns::Matches;
use milena_mirror_rules::protocol::encode;
use milena_mirror_rules::{MirrorReport, Options, Selection};

use milena_types::{Offset, PartitionIndex, TopicName, TopicPartition};

use super::survey::Survey;
use crate::archive::Archive;
use crate::error::{Error, Result, refuse};
use crate::format::{
    Change, ChangeKind, Checkpoint, CheckpointId, Run, SavedTopic, Settings, State, TopicSettings,
};
use crate::policies;

/// These settings name brokers or objects of the old cluster.
const NOT_RESTORED: [&str; 3] = [
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
    RESTORE_FROM,
];

/// By so much `--at` may lie ahead of this machine's clock.
const FUTURE_MAX_MS: i64 = 60_000;
/// A checkpoint that is further from `--at` is pointed out.
const DISTANCE_MAX_MS: i64 = 600_000;

/// What a plan is made for.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Purpose {
    /// It is carried out. Each batch is checked on its way.
    #[default]
    Restore,
    /// It is only shown, so its batches are read and checked now.
    DryRun,
    /// It is carried out on a single node that is thrown away.
    Rehearsal,
}

/// What a user wants back. Patterns are Java's, for whole names.
#[derive(Clone, Default, Debug)]
pub struct Request {
    /// What the plan is for.
    pub purpose: Purpose,
    /// The last checkpoint up to this time, in milliseconds since 1970; `None`: the last of all.
    pub at_ms: Option<i64>,
    /// The pattern of the topics. `None`: the whole cluster, with its ACLs and quotas.
    pub topics: Option<String>,
    /// The pattern of the topics that are left out.
    pub exclude: String,
    /// Another name for the only topic.
    pub new_name: Option<String>,
    /// The pattern of the groups. `None`: all, unless the topic gets another name.
    pub groups: Option<String>,
    /// Whether the ACLs are left out.
    pub skips_acls: bool,
    /// Whether the settings of the cluster and of groups are left out.
    pub skips_settings: bool,
    /// Whether the saved logins are left out.
    pub skips_logins: bool,
    /// Whether a topic may come back although the cluster's registry lacks its schemas.
    pub skips_schemas: bool,
    /// Whether the restore goes past damaged objects.
    pub skips_damage: bool,
    /// Whether a topic may come back although its retention will delete most of its records.
    pub lets_expire: bool,
    /// `None`: as saved.
    pub replication_factor: Option<i16>,
    /// Topic settings that replace the saved ones.
    pub settings: Settings,
}

/// What a restore will bring back.
pub struct Plan {
    /// The checkpoint.
    pub id: CheckpointId,
    /// The topics by their new names.
    pub topics: BTreeMap<TopicName, PlannedTopic>,
    /// The offsets of the groups in them.
    pub groups: BTreeMap<String, CommittedOffsets>,
    /// The rest of the checkpoint, with only the ACLs, quotas, logins and group settings that come back.
    pub state: State,
    /// The settings that the cluster gets.
    pub cluster_settings: Settings,
    /// What is lost in damaged objects, as phrases.
    pub lost: Vec<String>,
    /// What the user should know.
    pub warnings: Vec<String>,
    /// The mirror that keeps the topics read-only meanwhile. The same request gives the same name.
    pub mirror: String,
    /// That mirror, if an interrupted restore has left it.
    pub begun: Option<MirrorReport>,
    pub(super) runs: Vec<Run>,
    pub(crate) survey: Survey,
    pub(super) history: Vec<Change>,
    /// The topics of registries that do not come back.
    pub(super) other_registries: BTreeMap<String, SavedTopic>,
    pub(super) overrides: Settings,
}

/// A topic that comes back.
pub struct PlannedTopic {
    /// Its name in the backup.
    pub old_name: String,
    /// Its records, with the replicas and settings that it gets.
    pub saved: SavedTopic,
}

impl Plan {
    pub(super) async fn make(
        target: &Client,
        archive: &Archive,
        request: &Request,
    ) -> Result<Plan> {
        let chosen = encode(&(&request.topics, &request.exclude, &request.new_name));
        let mirror = format!("restore-{:08x}", crc32c(chosen.as_bytes()));
        let cluster = target.list_topics().await?;
        let mut mirrors = control::list(target).await?;
        let begun = mirrors.remove(&mirror);

        // A running backup has newer checkpoints by now, which the restore must not mix in.
        let begun_at = begun.as_ref().and_then(checkpoint_of);
        let (id, checkpoint, warnings) = match (begun_at, request.at_ms) {
            (Some(id), None) => (id, archive.checkpoint(id).await?, Vec::new()),
            _ => choose_checkpoint(archive, request).await?,
        };
        if begun.is_some() && begun_at != Some(id) {
            return refuse(format!(
                "a restore of another checkpoint is unfinished: go on with it without --at, or \
                     discard it with `milena mirror delete {mirror} --delete-topics`"
            ));
        }

        if request.at_ms.is_none() && begun.is_none() {
            check_complete(archive, id, &checkpoint.state).await?;
        }

        let mut plan = Plan {
            id,
            topics: BTreeMap::new(),
            groups: BTreeMap::new(),
            state: checkpoint.state,
            warnings,
            cluster_settings: Settings::new(),
            lost: Vec::new(),
            survey: Survey::default(),
            history: checkpoint.history,
            other_registries: BTreeMap::new(),
            mirror,
            begun,
            runs: checkpoint.contents.runs,
            overrides: request.settings.clone(),
        };

        let selection = request.selection().map_err(Error::Refused)?;
        plan.check_history(request, &selection, &checkpoint.contents.topics)?;
        plan.check_patterns(request, &checkpoint.contents.topics)
            .map_err(Error::Refused)?;
        plan.choose_topics(request, &selection, checkpoint.contents.topics)?;
        plan.choose_groups(&selection)?;
        plan.choose_policies(target, request).await?;
        plan.check_other_restores(&mirrors)?;
        plan.check_room(request, &selection, &cluster)?;
        Ok(plan)
    }

    /// Whoever asks for a topic by its name after an accident wants it as it was before.
    fn check_history(
        &mut self,
        request: &Request,
        selection: &Selection,
        all: &BTreeMap<String, SavedTopic>,
    ) -> Result<()> {
        let is_named = request.topics.is_some();
        let must_choose = is_named
            && request.at_ms.is_none()
            && self.begun.is_none()
            && request.purpose != Purpose::Rehearsal;
        for change in self.history.iter().rev() {
            if !selection.has_topic(&change.topic).map_err(Error::Refused)? {
                continue;
            }
            let is_grave = match (change.kind, all.get(&change.topic)) {
                (ChangeKind::Deleted | ChangeKind::Recreated | ChangeKind::Compacted, _)
                | (_, None) => true,
                (_, Some(topic)) => change.offsets > topic.offsets(),
            };

            if all.is_empty()
                || (must_choose
                    && request.topics.as_ref() == Some(&change.topic)
                    && !all.contains_key(&change.topic))
            {
                return refuse(format!("the checkpoint lacks the topic: {change}"));
            }
            if is_grave && must_choose {
                return refuse(format!(
                    "{change}, and --at {} is the last checkpoint: choose one",
                    self.id.time()
                ));
            }
            if is_grave || is_named {
                self.warnings.push(change.to_string());
            }
        }
        Ok(())
    }

    /// Fails for a name that matches nothing. A restore cannot be repeated with the right one.
    fn check_patterns(
        &mut self,
        request: &Request,
        all: &BTreeMap<String, SavedTopic>,
    ) -> std::result::Result<(), String> {
        let topics = Vec::from_iter(all.keys().map(String::as_str));
        let groups = self
            .state
            .groups
            .keys()
            .chain(self.state.group_settings.keys());
        let groups = Vec::from_iter(groups.map(String::as_str));

        for (flag, noun, pattern, names) in [
            ("--topics", "saved topic", &request.topics, &topics),
            ("--groups", "saved group", &request.groups, &groups),
        ] {
            let matches = Matches::of(flag, noun, pattern.as_deref().unwrap_or_default(), names)?;
            if let Some(warning) = matches.warnings().first() {
                return Err(format!(
                    "{warning}; `milena backup list` shows what is saved, and until when"
                ));
            }
        }

        // It may name topics of the cluster too.
        self.warnings
            .extend(Matches::of("--exclude", "saved topic", &request.exclude, &topics)?.warnings());
        Ok(())
    }

    fn choose_topics(
        &mut self,
        request: &Request,
        selection: &Selection,
        all: BTreeMap<String, SavedTopic>,
    ) -> Result<()> {
        for (old_name, mut saved) in all {
            if !selection.has_topic(&old_name).map_err(Error::Refused)? {
                let is_registry = match &self.state.schema_topics {
                    Some(names) => names.contains(&old_name),
                    None => old_name.contains("schemas"),
                };
                if is_registry {
                    self.other_registries.insert(old_name, saved);
                }
                continue;
            }
            if saved
                .logs
                .iter()
                .any(|log| log.start < 0 || log.end < log.start)
            {
                return Err(Error::Damaged(self.id.key()));
            }

            let name = request.new_name.as_ref().unwrap_or(&old_name);
            if name.starts_with("__") && *name != old_name {
                return refuse("names that begin with __ belong to the cluster itself");
            }
            let name = TopicName::new(name).map_err(|error| Error::Refused(error.to_string()))?;

            saved.replication_factor = request
                .replication_factor
                .unwrap_or(saved.replication_factor);
            self.adapt_settings(&old_name, &mut saved.settings, request);
            let topic = PlannedTopic { old_name, saved };
            if self.topics.insert(name, topic).is_some() {
                return refuse("--as needs --topics to match exactly one topic");
            }
        }

        if self.topics.is_empty() {
            return refuse(
                "no topic of the checkpoint matches (for several, write 'a|b'); for a deleted one, \
                 choose an earlier time with --at",
            );
        }
        Ok(())
    }

    fn adapt_settings(&mut self, topic: &str, settings: &mut TopicSettings, request: &Request) {
        settings.own.retain(|key, value| {
            let is_kept = topic_key(key).is_some() && !NOT_RESTORED.contains(&key.as_str());
            if !is_kept {
                self.warnings
                    .push(format!("{topic} comes back without {key}={value}"));
            }
            is_kept
        });

        if settings
            .number("segment.bytes")
            .is_some_and(|bytes| bytes < SEGMENT_BYTES_MIN)
        {
            settings
                .own
                .insert("segment.bytes".to_owned(), SEGMENT_BYTES_MIN.to_string());
        }
        // That node has no other replica, object store or registry.
        if request.purpose == Purpose::Rehearsal {
            settings
                .own
                .retain(|key, _| FOLLOWED.contains(&key.as_str()));
        }
        settings.own.extend(request.settings.clone());
    }

    fn choose_groups(&mut self, selection: &Selection) -> Result<()> {
        let new_names = BTreeMap::from_iter(
            self.topics
                .iter()
                .map(|(name, topic)| (&topic.old_name, name)),
        );
        for (group, topics) in std::mem::take(&mut self.state.groups) {
            if !selection.has_group(&group).map_err(Error::Refused)? {
                continue;
            }
            for (old_name, partitions) in topics {
                let Some(&name) = new_names.get(&old_name) else {
                    continue;
                };
                let offsets = self.groups.entry(group.clone()).or_default();
                for (index, saved) in partitions {
                    let at = TopicPartition {
                        topic: name.clone(),
                        partition: PartitionIndex(index),
                    };
                    let mut committed = CommittedOffset::new(Offset(saved.offset));
                    committed.metadata = saved.metadata;
                    offsets.insert(at, committed);
                }
            }
        }
        Ok(())
    }

    async fn choose_policies(&mut self, target: &Client, request: &Request) -> Result<()> {
        let is_partial = request.topics.is_some();
        if is_partial {
            self.state.quotas.clear();
        }
        if !request.skips_acls {
            if self.state.lacks_acls && !is_partial && request.purpose != Purpose::Rehearsal {
                return refuse("the backup could not read the ACLs; confirm with --without-acls");
            }
            for (name, PlannedTopic { old_name, .. }) in &self.topics {
                if name.as_str() != old_name
                    && policies::escapes_denial(&self.state.acls, old_name, name.as_str())
                {
                    return refuse(format!(
                        "a denial for {old_name} does not cover {name}: add one, and confirm with \
                         --without-acls"
                    ));
                }
            }
        }
        if self.state.acls.is_empty() {
            return Ok(());
        }

        if is_partial || request.skips_acls {
            self.state.acls.clear();
            self.warnings.push(
                "the saved ACLs are left out: those of this cluster decide who reads the topics"
                    .to_owned(),
            );
        } else if policies::acls(target).await?.is_none() {
            return refuse(
                "the backup has ACLs, but this cluster has no authorizer; --without-acls restores it \
                 open to everyone",
            );
        }
        Ok(())
    }

    fn check_other_restores(&self, mirrors: &BTreeMap<String, MirrorReport>) -> Result<()> {
        for (mirror, report) in mirrors {
            let shared = report
                .topics
                .keys()
                .find(|name| self.topics.contains_key(name.as_str()));
            if let Some(name) = shared
                && checkpoint_of(report).is_some()
            {
                return refuse(format!(
                    "topic {name} belongs to an unfinished restore with other options: repeat that, \
                     or discard it with `milena mirror delete {mirror} --delete-topics`"
                ));
            }
        }
        Ok(())
    }

    fn check_room(
        &self,
        request: &Request,
        selection: &Selection,
        cluster: &Cluster,
    ) -> Result<()> {
        let is_begun = |name: &TopicName| {
            self.begun
                .as_ref()
                .is_some_and(|report| report.topics.contains_key(name.as_str()))
        };

        let taken = self
            .topics
            .keys()
            .filter(|name| cluster.topics.contains_key(*name) && !is_begun(name));
        let taken = Vec::from_iter(taken.map(TopicName::as_str)).join(", ");
        if !taken.is_empty() {
            return refuse(format!(
                "a restore overwrites nothing, and these topics exist: {taken}. If a registry, Connect \
                 or SQL has just created them, stop it and delete them. --topics with --as restores \
                 a topic beside the live one. For offsets alone, give those of `milena backup list --json` to \
                 `milena group reset`"
            ));
        }

        for name in cluster.topics.keys() {
            // The saved ACLs could open such a topic to others.
            if request.topics.is_none()
                && self.begun.is_none()
                && selection.has_topic(name.as_str()).map_err(Error::Refused)?
            {
                return refuse(format!(
                    "a whole backup needs an empty cluster, and this one has the topic {name}: name \
                     it in --exclude, or choose topics with --topics"
                ));
            }
        }

        for (name, topic) in &self.topics {
            let factor = topic.saved.replication_factor as usize;
            let mut created = cluster
                .topics
                .get(name)
                .into_iter()
                .flat_map(|info| info.partitions.values());
            if request.replication_factor.is_some()
                && created.any(|partition| partition.replicas.len() != factor)
            {
                return refuse(format!(
                    "the restore of {name} has begun with other replicas"
                ));
            }
        }
        Ok(())
    }
}

impl Request {
    pub(super) fn selection(&self) -> std::result::Result<Selection, String> {
        let usual_groups = if self.new_name.is_some() {
            ""
        } else {
            "(?s).*"
        };
        Selection::of(&Options {
            topics: self.topics.as_deref().unwrap_or(".*").to_owned(),
            exclude: self.exclude.clone(),
            groups: self.groups.as_deref().unwrap_or(usual_groups).to_owned(),
            ..Options::default()
        })
    }
}

/// The checkpoint that `request` means, and warnings.
async fn choose_checkpoint(
    archive: &Archive,
    request: &Request,
) -> Result<(CheckpointId, Checkpoint, Vec<String>)> {
    let now_ms = archive.runtime.clock.wall().get();
    let (mut id, damage) = match archive.find(request.at_ms).await {
        Err(Error::Refused(_)) if request.skips_damage && request.at_ms.is_none() => {
            archive.find(Some(now_ms + FUTURE_MAX_MS)).await?
        }
        found => found?,
    };
    let mut warnings = Vec::from_iter(damage.iter().map(Error::to_string));

    if let Some(at_ms) = request.at_ms.filter(|at_ms| *at_ms != id.time_ms) {
        if at_ms > now_ms + FUTURE_MAX_MS {
            return refuse(format!(
                "--at lies {} minutes in the future: a time without a zone is UTC, so add yours, as \
                 in 2026-11-05T14:30+01:00",
                (at_ms - now_ms) / 60_000
            ));
        }
        if at_ms - id.time_ms > DISTANCE_MAX_MS {
            warnings.push(format!(
                "the checkpoint is {} minutes older than --at",
                (at_ms - id.time_ms) / 60_000
            ));
        }
    }

    loop {
        match archive.checkpoint(id).await {
            Ok(checkpoint) => return Ok((id, checkpoint, warnings)),
            Err(error) if !error.is_damage() => return Err(error),
            Err(error) if request.skips_damage => {
                warnings.push(format!("{error}, so an earlier checkpoint counts"))
            }
            Err(error) => {
                return refuse(format!(
                    "{error}; --skip-damage takes the checkpoint before it"
                ));
            }
        }
        (id, _) = archive.find(Some(id.time_ms - 1)).await?;
    }
}

/// Groups and other topics may be ahead of a stuck topic. Only the user can weigh that against the
/// loss of their newer records.
async fn check_complete(archive: &Archive, id: CheckpointId, state: &State) -> Result<()> {
    let Some(reason) = state.problem() else {
        return Ok(());
    };
    let mut advice = format!("take it with --at @{}", id.time_ms);
    let (head, _) = archive.head_or_damage().await?;
    if let Some(time_ms) = head.complete_ms {
        let seconds = id.time_ms.saturating_sub(time_ms) / 1_000;
        advice += &format!(", or the last complete one, {seconds} s older, with --at @{time_ms}");
    }
    refuse(format!(
        "the last checkpoint is incomplete ({reason}): {advice}"
    ))
}

/// The mirror of a restore has the key of its checkpoint in the place of a server.
fn checkpoint_of(report: &MirrorReport) -> Option<CheckpointId> {
    CheckpointId::from_key(report.mirror.source.servers.first()?)
}
