//! Logs, coordinators and queues work with settings that somebody has asked for (D6). The model judges
//! each of them by its own settings, so without this rule a wrong one would justify itself.
//!
//! A request without an answer allows its value beside the earlier ones. So does an acknowledged one,
//! since brokers hear of it one after the other. Once they have settled, the earlier ones are wrong.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_broker::{Occasion, ShareDecision};
use milena_group::Groups;
use milena_log::clean::{CleanRules, DirtySection};
use milena_log::names::is_future_dir;
use milena_log::{Log, LogStep};
use milena_metadata::ConfigResource;
use milena_share::partition::SharePartition;
use milena_transaction::Transactions;
use milena_types::{Timestamp, TopicId};
use milena_wire::messages::alter_configs_request::AlterConfigsRequest;
use milena_wire::messages::create_topics_request::CreateTopicsRequest;
use milena_wire::messages::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
use milena_wire::{ApiKey, Str};

use crate::cluster::Properties;
use crate::observation::{Call, Observation, Reply};
use crate::oracle::model::coordinators::{GroupDecision, surroundings_of};
use crate::oracle::model::transactions::TransactionDecision;
use crate::oracle::state::AUDIT;
use crate::oracle::{Audit, Oracle, Rule, Verdict, WITHIN_PROMISES};
use crate::plan::{Args, Plan};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "settings-asked",
    promise: "Logs, coordinators and queues work with settings that a client or the properties of their \
              node have asked for, or with the defaults",
    guarantees: &["D6"],
    observes: &["Asked", "Answered", "Settled", AUDIT],
    holds: WITHIN_PROMISES,
};

/// A setting of topics or groups whose value is a number.
#[derive(Clone, Copy)]
struct Key {
    name: &'static str,
    /// The beginning of the keys of brokers that it is inherited from.
    inherited: &'static str,
    /// Kafka's default.
    default: i64,
}

const RETENTION_MS: Key = Key {
    name: "retention.ms",
    inherited: "log.retention.",
    default: 604_800_000,
};
const RETENTION_BYTES: Key = Key {
    name: "retention.bytes",
    inherited: "log.retention.bytes",
    default: -1,
};
const DELETE_RETENTION_MS: Key = Key {
    name: "delete.retention.ms",
    inherited: "log.cleaner.delete.retention.ms",
    default: 86_400_000,
};
const MIN_LAG_MS: Key = Key {
    name: "min.compaction.lag.ms",
    inherited: "log.cleaner.min.compaction.lag.ms",
    default: 0,
};
const LOCK_MS: Key = Key {
    name: "share.record.lock.duration.ms",
    inherited: "group.share.record.lock.duration.ms",
    default: 30_000,
};
const DELIVERY_LIMIT: Key = Key {
    name: "share.delivery.count.limit",
    inherited: "group.share.delivery.count.limit",
    default: 5,
};
const BACKOFF_MS: Key = Key {
    name: "share.retry.backoff.ms",
    inherited: "group.share.retry.backoff.ms",
    default: 0,
};
const KEYS: [Key; 7] = [
    LOCK_MS,
    DELIVERY_LIMIT,
    BACKOFF_MS,
    RETENTION_MS,
    RETENTION_BYTES,
    DELETE_RETENTION_MS,
    MIN_LAG_MS,
];

/// The operations of IncrementalAlterConfigs on a number.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let knobs = plan.knobs.iter().flat_map(Args::iter);
    Box::new(SettingsAsked {
        of_brokers: knobs.map(|(key, _)| key.to_owned()).collect(),
        has_unseen_clients: plan.is_secured(),
        ..SettingsAsked::default()
    })
}

#[derive(Default)]
struct SettingsAsked {
    /// The topics whose creation was acknowledged, with their names.
    created: BTreeMap<TopicId, (Str, Change)>,
    /// By the name of their topic. A late request may also change the next topic of that name.
    alterations: BTreeMap<Str, Vec<Change>>,
    /// By the id of their group.
    of_groups: BTreeMap<Str, Vec<Change>>,
    /// When each CreateTopics request was sent, by its number.
    creations_asked: BTreeMap<u64, u64>,
    /// The numbers among the properties of the process on each machine.
    properties: BTreeMap<usize, BTreeMap<String, i64>>,
    /// The keys that any broker may have.
    of_brokers: Vec<String>,
    /// Whether users send requests that are not observed. Then the settings of compaction and of
    /// queues are not judged.
    has_unseen_clients: bool,
    /// When all brokers had applied all metadata, after the repair.
    settled: Option<u64>,
}

/// What one request asks of one topic.
struct Change {
    call: u64,
    asked: u64,
    acknowledged: Option<u64>,
    /// By the name of the key. `None` removes the key from the topic.
    values: BTreeMap<&'static str, Option<i64>>,
}

impl Oracle for SettingsAsked {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        match seen {
            Observation::Asked(call) => self.asked(call, tick),
            Observation::Answered(reply) => self.answered(reply, tick),
            _ => self.settled = Some(tick),
        }
        Ok(())
    }

    fn audit(&mut self, audit: &Audit) -> Verdict {
        if let Some((properties, ())) = audit.of::<Option<Properties>, ()>() {
            let machine = audit.node.index();
            self.properties.remove(&machine);
            self.properties
                .insert(machine, numbers_in(properties.as_ref()?));
            return None;
        }
        if let Some((_, decision)) = audit.of::<Groups, GroupDecision>() {
            return self.check_group_coordinator(audit, decision);
        }
        if let Some((_, decision)) = audit.of::<Transactions, TransactionDecision>() {
            return self.check_transaction_coordinator(audit, decision);
        }
        if let Some((core, decision)) = audit.of::<SharePartition, ShareDecision>() {
            return self.check_queue(audit, core, decision);
        }

        if let Some((log, LogStep::Retains(_))) = audit.of::<Log, LogStep>() {
            let retention = log.config().retention;
            let values = [
                (RETENTION_MS, retention.ms),
                (RETENTION_BYTES, retention.bytes),
            ];
            return self.check_log(log, values, self.settled);
        }

        // A cleaning takes its rules when its log is chosen, which may be long ago.
        let (log, (rules, ..)) = audit.of::<Log, (CleanRules, DirtySection, Timestamp)>()?;
        let values = [
            (DELETE_RETENTION_MS, rules.delete_retention_ms),
            (MIN_LAG_MS, rules.min_lag_ms),
        ];
        self.check_log(log, values, None)
            .filter(|_| !self.has_unseen_clients)
    }
}

impl SettingsAsked {
    fn asked(&mut self, call: &Call, tick: u64) {
        if call.api == ApiKey::CreateTopics {
            self.creations_asked.insert(call.number, tick);
        }

        let mut asked = Vec::new();
        if let Some(request) = call.request::<AlterConfigsRequest>()
            && !request.validate_only
        {
            for resource in request.resources {
                let configs = resource.configs.into_iter();
                let given = Vec::from_iter(configs.map(|config| (config.name, config.value)));
                asked.push((resource.resource_type, resource.resource_name, given, true));
            }
        }
        if let Some(request) = call.request::<IncrementalAlterConfigsRequest>()
            && !request.validate_only
        {
            for resource in request.resources {
                let mut given = Vec::new();
                for config in resource.configs {
                    match config.config_operation {
                        SET => given.push((config.name, config.value)),
                        DELETE => given.push((config.name, None)),
                        _ => {}
                    }
                }
                asked.push((resource.resource_type, resource.resource_name, given, false));
            }
        }

        for (kind, name, given, replaces_all) in asked {
            let changes = match kind {
                ConfigResource::TOPIC => &mut self.alterations,
                ConfigResource::GROUP => &mut self.of_groups,
                ConfigResource::BROKER => {
                    let keys = given.iter().map(|(key, _)| key.to_string());
                    self.of_brokers.extend(keys);
                    continue;
                }
                _ => continue,
            };
            changes.entry(name).or_default().push(Change {
                call: call.number,
                asked: tick,
                acknowledged: None,
                values: values_in(&given, replaces_all),
            });
        }
    }

    fn answered(&mut self, reply: &Reply, tick: u64) {
        if let Some(request) = reply.call.request::<CreateTopicsRequest>()
            && let Some(response) = reply.response::<CreateTopicsRequest>()
        {
            for topic in request.topics {
                let mut answers = response.topics.iter();
                let Some(answer) =
                    answers.find(|one| one.name == topic.name && one.error_code == 0)
                else {
                    continue;
                };

                let configs = topic.configs.into_iter();
                let given = Vec::from_iter(configs.map(|config| (config.name, config.value)));
                let creation = Change {
                    call: reply.call.number,
                    asked: 0,
                    acknowledged: Some(tick),
                    values: values_in(&given, true),
                };
                self.created.insert(answer.topic_id, (topic.name, creation));
            }
        } else if reply.errors.is_empty() {
            let all = self
                .alterations
                .values_mut()
                .chain(self.of_groups.values_mut());
            for change in all.flatten() {
                if change.call == reply.call.number {
                    change.acknowledged = Some(tick);
                }
            }
        }
    }

    fn check_log(&self, log: &Log, values: [(Key, i64); 2], settled: Option<u64>) -> Verdict {
        // A copy on its way to another directory keeps the settings that it began with.
        if is_future_dir(log.dir()) {
            return None;
        }

        for (key, value) in values {
            let Some(allowed) = self.allowed(log.topic_id(), key, settled) else {
                continue;
            };
            if !allowed.contains(&value) {
                return Some(Err(format!(
                    "{} works with {}={value}, and only {allowed:?} was asked for",
                    log.dir(),
                    key.name
                )));
            }
        }
        self.created.contains_key(&log.topic_id()).then_some(Ok(()))
    }

    /// The values of `key` that a log of the topic `id` may have. `None` if they are not known.
    fn allowed(&self, id: TopicId, key: Key, settled: Option<u64>) -> Option<Vec<i64>> {
        let (name, creation) = self.created.get(&id)?;
        let alterations = self.alterations.get(name).into_iter().flatten();
        let mut changes = Vec::from_iter(alterations.chain([creation]));
        changes.retain(|change| change.values.contains_key(key.name));

        // A change is over if it was acknowledged before another was sent, which all brokers know.
        let is_known_to_all = |change: &&&Change| {
            let times = change.acknowledged.zip(settled);
            times.is_some_and(|(acknowledged, settled)| acknowledged < settled)
        };
        let known = changes.iter().filter(is_known_to_all);
        let last_sent = known.map(|change| change.asked).max().unwrap_or(0);
        if Some(last_sent) > creation.acknowledged {
            changes.retain(|change| change.acknowledged.is_none_or(|time| time > last_sent));
        }

        let is_inherited = self
            .of_brokers
            .iter()
            .any(|own| own.starts_with(key.inherited) && own != "log.retention.check.interval.ms");
        let default = (!is_inherited).then_some(key.default);
        let values = changes.iter().map(|change| change.values[key.name]);
        values.map(|value| value.or(default)).collect()
    }
}

/// The settings of coordinators and queues.
impl SettingsAsked {
    fn check_group_coordinator(&self, audit: &Audit, decision: &GroupDecision) -> Verdict {
        if !matches!(decision.occasion, Occasion::Activation) {
            return None;
        }

        // Nobody has altered the group without a name.
        let (settings, cluster) = surroundings_of(decision);
        let group = cluster.group_config("");
        let retention_minutes = millis(settings.offsets_retention) / 60_000;
        let values = [
            ("offsets.retention.minutes", 10_080, retention_minutes),
            (
                "offsets.retention.check.interval.ms",
                600_000,
                millis(settings.offsets_retention_check_interval),
            ),
            (
                "group.consumer.session.timeout.ms",
                45_000,
                millis(group.consumer.session_timeout),
            ),
            (
                "group.share.session.timeout.ms",
                45_000,
                millis(group.share.session_timeout),
            ),
            (
                "group.streams.session.timeout.ms",
                45_000,
                millis(group.streams.session_timeout),
            ),
        ];
        self.check_properties(audit, &values)
    }

    fn check_transaction_coordinator(
        &self,
        audit: &Audit,
        decision: &TransactionDecision,
    ) -> Verdict {
        if !matches!(decision.occasion, Occasion::Activation) {
            return None;
        }

        let settings: &milena_transaction::Settings = decision.surroundings.downcast_ref()?;
        let values = [
            (
                "transactional.id.expiration.ms",
                604_800_000,
                millis(settings.id_expiration),
            ),
            (
                "transaction.abort.timed.out.transaction.cleanup.interval.ms",
                10_000,
                millis(settings.timeout_check_interval),
            ),
            (
                "transaction.remove.expired.transaction.cleanup.interval.ms",
                3_600_000,
                millis(settings.expiration_check_interval),
            ),
        ];
        self.check_properties(audit, &values)
    }

    /// Takes keys that only the properties of a node can set, each with Kafka's default and the value
    /// that is used.
    fn check_properties(&self, audit: &Audit, values: &[(&str, i64, i64)]) -> Verdict {
        let properties = self.properties.get(&audit.node.index())?;
        for (key, default, value) in values {
            let asked = properties.get(*key).unwrap_or(default);
            if value != asked {
                return Some(Err(format!(
                    "a coordinator works with {key}={value}, and {asked} was asked for"
                )));
            }
        }
        Some(Ok(()))
    }

    fn check_queue(
        &self,
        audit: &Audit,
        core: &SharePartition,
        decision: &ShareDecision,
    ) -> Verdict {
        let queue = &decision.epochs.key;
        let properties = self.properties.get(&audit.node.index())?;
        let (_, creation) = self.created.get(&queue.topic_id)?;
        let created_after = *self.creations_asked.get(&creation.call)?;
        if self.has_unseen_clients {
            return None;
        }

        let settings = core.settings();
        let changes = self.of_groups.get(&queue.group_id);
        let changes = changes.map_or(&[][..], Vec::as_slice);
        for (key, value) in [
            (LOCK_MS, millis(settings.lock_duration)),
            (DELIVERY_LIMIT, settings.delivery_count_limit.into()),
            (BACKOFF_MS, millis(settings.retry_backoff)),
        ] {
            let inherited = properties.get(key.inherited).unwrap_or(&key.default);
            let allowed = allowed_in_group(changes, key, *inherited, created_after);
            if !allowed.contains(&value) {
                return Some(Err(format!(
                    "the group {} works with {}={value}, and only {allowed:?} was asked for",
                    queue.group_id, key.name
                )));
            }
        }
        Some(Ok(()))
    }
}

/// The values of `key` that a group may have for a topic that was created after `created_after`. A
/// broker that knows this topic also knows the changes that were acknowledged before.
fn allowed_in_group(changes: &[Change], key: Key, inherited: i64, created_after: u64) -> Vec<i64> {
    let mut allowed = Vec::new();
    let mut may_inherit = true;
    for change in changes {
        if let Some(value) = change.values.get(key.name) {
            allowed.push(value.unwrap_or(inherited));
            may_inherit &= change.acknowledged.is_none_or(|time| time > created_after);
        }
    }

    if may_inherit {
        allowed.push(inherited);
    }
    allowed
}

fn millis(span: Duration) -> i64 {
    span.as_millis() as i64
}

/// The properties whose values are numbers. The last line of a key counts.
fn numbers_in(Properties(text): &Properties) -> BTreeMap<String, i64> {
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    pairs
        .filter_map(|(key, value)| Some((key.trim().to_owned(), value.trim().parse().ok()?)))
        .collect()
}

/// The values that a request gives to the [`KEYS`]. If it `replaces_all`, it removes the other ones.
fn values_in(
    given: &[(Str, Option<Str>)],
    replaces_all: bool,
) -> BTreeMap<&'static str, Option<i64>> {
    let mut values = BTreeMap::new();
    for key in KEYS {
        match given.iter().rfind(|(name, _)| name.as_str() == key.name) {
            Some((_, Some(text))) => {
                if let Ok(number) = text.trim().parse() {
                    values.insert(key.name, Some(number));
                }
            }
            Some((_, None)) => _ = values.insert(key.name, None),
            None if replaces_all => _ = values.insert(key.name, None),
            None => {}
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use milena_log::{LogConfig, RecoveryPoints};
    use milena_types::ErrorCode;
    use milena_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
    use milena_wire::messages::create_topics_response::{
        CreatableTopicResult, CreateTopicsResponse,
    };

    use super::*;
    use crate::oracle::cause::history::Wire;
    use crate::oracle::history::plan;
    use crate::oracle::state::examples::{PARTITION, on_a_node};

    fn creation(retention_ms: &str) -> Vec<Observation> {
        let request = CreateTopicsRequest {
            topics: vec![CreatableTopic {
                name: "t0".into(),
                configs: vec![CreatableTopicConfig {
                    name: RETENTION_MS.name.into(),
                    value: Some(Str::from(retention_ms.to_owned())),
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = CreateTopicsResponse {
            topics: vec![CreatableTopicResult {
                name: "t0".into(),
                topic_id: PARTITION.topic_id,
                ..Default::default()
            }],
            ..Default::default()
        };
        let wire = Wire::default().exchange(7, &request, &response, ErrorCode::None);
        wire.into_history()
    }

    #[test]
    fn a_log_with_the_default_instead_of_the_setting_of_its_topic_is_reported() {
        on_a_node(async |node| {
            let runtime = node.runtime().unwrap();
            let disk = runtime.storage.mount("/data").await.unwrap();
            let points = RecoveryPoints::load(&runtime, &disk).await.unwrap();
            let id = PARTITION.topic_id;
            let created = Log::create_with(&disk, &points, "t0-0", id, LogConfig::default());
            let log = created.await.unwrap();

            let fired = |retention_ms| {
                let mut oracle = watch(&plan());
                for (tick, seen) in (1..).zip(creation(retention_ms)) {
                    oracle.observe(&seen, tick).unwrap();
                }
                let verdict = oracle.audit(&Audit {
                    node: &node,
                    state: &log,
                    step: &LogStep::Retains(Timestamp(0)),
                    written: &Default::default(),
                });
                verdict.unwrap().err().map(|_| RULE.id)
            };
            assert_eq!(fired("604800000"), None);
            assert_eq!(fired("100"), Some("settings-asked"));
        });
    }

    fn change(asked: u64, acknowledged: Option<u64>, retention_ms: Option<i64>) -> Change {
        Change {
            call: asked,
            asked,
            acknowledged,
            values: [(RETENTION_MS.name, retention_ms)].into(),
        }
    }

    /// The values of `retention.ms` of a topic that was created with 100.
    fn allowed(alterations: Vec<Change>, settled: Option<u64>) -> Vec<i64> {
        let name = Str::from("t0");
        let creation = (name.clone(), change(0, Some(1), Some(100)));
        let oracle = SettingsAsked {
            created: [(TopicId::ZERO, creation)].into(),
            alterations: [(name, alterations)].into(),
            ..SettingsAsked::default()
        };
        let values = oracle.allowed(TopicId::ZERO, RETENTION_MS, settled);
        values.unwrap()
    }

    #[test]
    fn a_queue_inherits_only_what_was_not_set_before_its_topic() {
        let allowed = |acknowledged| {
            let change = Change {
                values: [(LOCK_MS.name, Some(7))].into(),
                ..change(1, acknowledged, None)
            };
            allowed_in_group(&[change], LOCK_MS, 100, 5)
        };
        assert_eq!(allowed(Some(4)), [7]);
        assert_eq!(allowed(Some(6)), [7, 100]);
        assert_eq!(allowed(None), [7, 100]);
    }

    #[test]
    fn a_coordinator_with_the_default_instead_of_a_property_is_reported() {
        on_a_node(async |node| {
            let audit = Audit {
                node: &node,
                state: &Some(Properties("a=1\nb=x\na=2\n".to_owned())),
                step: &(),
                written: &Default::default(),
            };
            let mut oracle = SettingsAsked::default();
            oracle.audit(&audit);

            let passes = |values| oracle.check_properties(&audit, &[values]).unwrap().is_ok();
            assert!(passes(("a", 9, 2)) && passes(("c", 9, 9)));
            assert!(!passes(("a", 9, 9)) && !passes(("c", 9, 2)));
        });
    }

    #[test]
    fn only_a_removal_allows_the_default() {
        assert_eq!(allowed(vec![], None), [100]);
        let removal = change(2, Some(3), None);
        assert_eq!(allowed(vec![removal], None), [RETENTION_MS.default, 100]);
    }

    #[test]
    fn a_request_without_an_answer_allows_both_values_for_ever() {
        assert_eq!(allowed(vec![change(2, None, Some(7))], Some(9)), [7, 100]);
    }

    #[test]
    fn an_earlier_value_is_wrong_once_the_brokers_have_settled() {
        let altered = || vec![change(2, Some(4), Some(7))];
        assert_eq!(allowed(altered(), Some(3)), [7, 100]);
        assert_eq!(allowed(altered(), Some(5)), [7]);
    }
}
