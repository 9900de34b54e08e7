//! Checks of settings that depend on each other, on the values in effect, after synonyms and units.
//! `KafkaConfig` and the classes that it creates make the same checks. The messages are Kafka's,
//! since AlterConfigs returns them.

use crate::settings::{int, long};
use crate::{ConfigError, InvalidConfig, Origin, Settings, topic_key};

/// A violated rule.
struct Conflict {
    /// The keys that it is about.
    keys: Vec<String>,
    sentence: String,
}

impl Conflict {
    fn new(keys: &[&str], sentence: impl Into<String>) -> Conflict {
        Conflict {
            keys: keys.iter().map(|key| (*key).to_owned()).collect(),
            sentence: sentence.into(),
        }
    }

    /// The error for a node's start. It names where the first of the keys is set, if one is.
    fn into_error(self, settings: &Settings) -> ConfigError {
        for key in &self.keys {
            let origin = settings.origin(key);
            if origin != Origin::Default {
                let invalid = InvalidConfig::Conflict(self.sentence);
                return ConfigError::Invalid { origin, invalid };
            }
        }
        ConfigError::Contradiction(self.sentence)
    }
}

/// Checks the retention and roll times that topics inherit, in whichever unit they are set.
pub(crate) fn check_log(settings: &Settings) -> Result<(), InvalidConfig> {
    log(settings).map_err(|conflict| InvalidConfig::Conflict(conflict.sentence))
}

/// Checks all settings that depend on each other, except for listeners and the quorum.
pub(crate) fn check_node(settings: &Settings) -> Result<(), ConfigError> {
    for check in [groups, log, cleaner, replication, connections, directories] {
        check(settings).map_err(|conflict| conflict.into_error(settings))?;
    }
    Ok(())
}

/// Checks that records stay on the local disk no longer than they are kept at all. Kafka checks
/// this only when a running broker's settings change.
pub(crate) fn check_local_retention(settings: &Settings) -> Result<(), InvalidConfig> {
    /// The local limit is the same as the total one.
    const SAME: i64 = -2;

    for (topic_key, total_key, key) in [
        ("retention.ms", "log.retention.ms", "log.local.retention.ms"),
        (
            "retention.bytes",
            "log.retention.bytes",
            "log.local.retention.bytes",
        ),
    ] {
        let (_, total) = inherited(settings, topic_key);
        let local = long(settings, key);
        let expected = if total < 0 || local == SAME {
            continue;
        } else if local == -1 {
            format!("Value must not be -1 as {total_key} value is set as {total}.")
        } else if local > total {
            format!("Value must not be more than {total_key} property value: {total}")
        } else {
            continue;
        };

        return Err(InvalidConfig::Value {
            key,
            value: local.to_string(),
            expected,
        });
    }
    Ok(())
}

fn log(settings: &Settings) -> Result<(), Conflict> {
    let (key, roll) = inherited(settings, "segment.ms");
    if roll < 1 {
        return Err(Conflict::new(
            &[key],
            "log.roll.ms must be greater than or equal to 1",
        ));
    }

    let (key, jitter) = inherited(settings, "segment.jitter.ms");
    if jitter < 0 {
        return Err(Conflict::new(
            &[key],
            "log.roll.jitter.ms must be greater than or equal to 0",
        ));
    }

    // a negative retention time means no limit
    let (key, retention) = inherited(settings, "retention.ms");
    if retention == 0 {
        let sentence = "log.retention.ms must be unlimited (-1) or, greater than or equal to 1";
        return Err(Conflict::new(&[key], sentence));
    }

    Ok(())
}

/// The broker key that sets the default of the topic key `name`, and the value in the topic key's
/// unit.
fn inherited(settings: &Settings, name: &str) -> (&'static str, i64) {
    let synonyms = topic_key(name)
        .expect("the key is in the table")
        .broker_synonyms();
    let set = synonyms
        .iter()
        .find(|(broker, _)| settings.get(broker).is_some());
    let (broker, factor) = set
        .or(synonyms.last())
        .expect("the topic key has a broker key");
    (broker, long(settings, broker).saturating_mul(*factor))
}

/// How two numbers must compare.
#[derive(Clone, Copy)]
enum Relation {
    AtLeast,
    AtMost,
    Below,
}

use Relation::{AtLeast, AtMost, Below};

/// The rules for consumer, share and streams groups. The names follow `group.consumer.` and so on.
const OF_EACH_KIND: [(&str, Relation, &str); 10] = [
    (
        "max.heartbeat.interval.ms",
        AtLeast,
        "min.heartbeat.interval.ms",
    ),
    (
        "heartbeat.interval.ms",
        AtLeast,
        "min.heartbeat.interval.ms",
    ),
    ("heartbeat.interval.ms", AtMost, "max.heartbeat.interval.ms"),
    ("max.session.timeout.ms", AtLeast, "min.session.timeout.ms"),
    ("session.timeout.ms", AtLeast, "min.session.timeout.ms"),
    ("session.timeout.ms", AtMost, "max.session.timeout.ms"),
    ("heartbeat.interval.ms", Below, "session.timeout.ms"),
    (
        "max.assignment.interval.ms",
        AtLeast,
        "min.assignment.interval.ms",
    ),
    (
        "assignment.interval.ms",
        AtLeast,
        "min.assignment.interval.ms",
    ),
    (
        "assignment.interval.ms",
        AtMost,
        "max.assignment.interval.ms",
    ),
];

/// The rules for `group.streams.` only.
const OF_STREAMS: [(&str, Relation, &str); 3] = [
    ("num.standby.replicas", AtMost, "max.standby.replicas"),
    (
        "task.offset.interval.ms",
        AtLeast,
        "min.task.offset.interval.ms",
    ),
    ("num.warmup.replicas", AtMost, "max.warmup.replicas"),
];

/// The rules for `group.share.` only.
const OF_SHARE: [(&str, Relation, &str); 7] = [
    ("max.delivery.count.limit", AtLeast, "delivery.count.limit"),
    ("delivery.count.limit", AtLeast, "min.delivery.count.limit"),
    (
        "max.partition.max.record.locks",
        AtLeast,
        "partition.max.record.locks",
    ),
    (
        "partition.max.record.locks",
        AtLeast,
        "min.partition.max.record.locks",
    ),
    (
        "record.lock.duration.ms",
        AtLeast,
        "min.record.lock.duration.ms",
    ),
    (
        "max.record.lock.duration.ms",
        AtLeast,
        "record.lock.duration.ms",
    ),
    ("max.share.sessions", AtLeast, "max.size"),
];

fn groups(settings: &Settings) -> Result<(), Conflict> {
    const TAGS: &str = "group.streams.rack.aware.assignment.tags";
    const PROTOCOLS: &str = "group.coordinator.rebalance.protocols";

    for key in [
        "offsets.topic.compression.codec",
        "share.coordinator.state.topic.compression.codec",
    ] {
        let id = int(settings, key);
        if !(0..=4).contains(&id) {
            return Err(Conflict::new(
                &[key],
                format!("Unknown compression type id: {id}"),
            ));
        }
    }

    let relations: [(&str, &[_]); 5] = [
        ("consumer", &OF_EACH_KIND),
        ("share", &OF_EACH_KIND),
        ("streams", &OF_EACH_KIND),
        ("streams", &OF_STREAMS),
        ("share", &OF_SHARE),
    ];

    for (kind, relations) in relations {
        for (left, relation, right) in relations {
            let left = format!("group.{kind}.{left}");
            let right = format!("group.{kind}.{right}");
            compare(settings, &left, *relation, &right)?;
        }
    }

    // Parsing removes duplicates, so the list is then shorter than its text.
    let distinct_tags = settings.value(TAGS).list().len();
    let written_tags = settings.get(TAGS).map_or(0, |text| text.split(',').count());
    if distinct_tags > 0 && written_tags > distinct_tags {
        return Err(Conflict::new(
            &[TAGS],
            format!("{TAGS} must not contain duplicate tag keys."),
        ));
    }

    let protocols = settings.value(PROTOCOLS);
    if !protocols
        .list()
        .iter()
        .any(|protocol| protocol == "classic")
    {
        return Err(Conflict::new(
            &[PROTOCOLS],
            "Disabling the 'classic' protocol is not supported.",
        ));
    }

    Ok(())
}

fn compare(
    settings: &Settings,
    left: &str,
    relation: Relation,
    right: &str,
) -> Result<(), Conflict> {
    let left_value = long(settings, left);
    let right_value = long(settings, right);
    let (holds, words) = match relation {
        AtLeast => (left_value >= right_value, "greater than or equal to"),
        AtMost => (left_value <= right_value, "less than or equal to"),
        Below => (left_value < right_value, "less than"),
    };

    if holds {
        Ok(())
    } else {
        Err(Conflict::new(
            &[left, right],
            format!("{left} must be {words} {right}"),
        ))
    }
}

fn cleaner(settings: &Settings) -> Result<(), Conflict> {
    const MEMORY: &str = "log.cleaner.dedupe.buffer.size";
    const THREADS: &str = "log.cleaner.threads";

    match long(settings, MEMORY).checked_div(long(settings, THREADS)) {
        None => Err(Conflict::new(
            &[THREADS],
            format!("{THREADS} must be at least 1"),
        )),
        Some(bytes) if bytes <= 1 << 20 => Err(Conflict::new(
            &[MEMORY, THREADS],
            format!("{MEMORY} must be at least 1MB per cleaner thread."),
        )),
        Some(_) => Ok(()),
    }
}

fn replication(settings: &Settings) -> Result<(), Conflict> {
    const WAIT: &str = "replica.fetch.wait.max.ms";
    const SOCKET: &str = "replica.socket.timeout.ms";
    const LAG: &str = "replica.lag.time.max.ms";

    let wait = long(settings, WAIT);
    if wait > long(settings, SOCKET) {
        let sentence = format!(
            "{SOCKET} should always be at least {WAIT} to prevent unnecessary socket timeouts"
        );
        return Err(Conflict::new(&[WAIT, SOCKET], sentence));
    }

    if wait > long(settings, LAG) {
        let sentence = format!(
            "{WAIT} should always be less than or equal to {LAG} to prevent frequent changes in ISR"
        );
        return Err(Conflict::new(&[WAIT, LAG], sentence));
    }

    Ok(())
}

fn connections(settings: &Settings) -> Result<(), Conflict> {
    const QUEUED: &str = "queued.max.request.bytes";
    const LARGEST: &str = "socket.request.max.bytes";
    const PER_ADDRESS: &str = "max.connections.per.ip";
    const OVERRIDES: &str = "max.connections.per.ip.overrides";
    const DELAY: &str = "connection.failed.authentication.delay.ms";
    const IDLE: &str = "connections.max.idle.ms";

    // unlike Kafka's default, Milena's is a limit; it grows with the largest request
    let queued = settings.get(QUEUED).map_or(0, |_| long(settings, QUEUED));
    if queued > 0 && queued < long(settings, LARGEST) {
        return Err(Conflict::new(
            &[QUEUED, LARGEST],
            format!("{QUEUED} must be larger or equal to {LARGEST}"),
        ));
    }

    let overrides = count_overrides(settings.value(OVERRIDES).text().unwrap_or_default())
        .map_err(|sentence| Conflict::new(&[OVERRIDES], sentence))?;
    if long(settings, PER_ADDRESS) == 0 && overrides == 0 {
        let sentence =
            format!("{PER_ADDRESS} can be set to zero only if {OVERRIDES} property is set.");
        return Err(Conflict::new(&[PER_ADDRESS], sentence));
    }

    let delay = long(settings, DELAY);
    let idle = long(settings, IDLE);
    if idle >= 0 && delay >= idle {
        let sentence = format!(
            "{DELAY}={delay} should always be less than {IDLE}={idle} to prevent failed \
             authentication responses from timing out"
        );
        return Err(Conflict::new(&[IDLE, DELAY], sentence));
    }

    Ok(())
}

/// The number of addresses with their own limit, in a list of `address:connections`.
fn count_overrides(text: &str) -> Result<usize, String> {
    const OVERRIDES: &str = "max.connections.per.ip.overrides";

    let text = text.trim_end_matches([',', ' ']);
    if text.is_empty() {
        return Ok(0);
    }

    for entry in text.split(',').map(str::trim) {
        let address = entry
            .rsplit_once(':')
            .filter(|(_, limit)| limit.trim().parse::<i32>().is_ok());
        let Some((address, _)) = address else {
            let wrong = format!("`{entry}` is not address:connections");
            return Err(format!(
                "Error parsing configuration property '{OVERRIDES}': {wrong}"
            ));
        };

        let is_legal =
            |character: char| character.is_ascii_alphanumeric() || "-%._:".contains(character);
        if !address.chars().all(is_legal) {
            return Err(format!(
                "{OVERRIDES} contains invalid addresses : {address}"
            ));
        }
    }

    Ok(text.split(',').count())
}

fn directories(settings: &Settings) -> Result<(), Conflict> {
    const CORDONED: &str = "cordoned.log.dirs";

    let cordoned = settings.value(CORDONED);
    if cordoned.list().iter().any(|dir| dir == "*") {
        if cordoned.list().len() == 1 {
            return Ok(());
        }
        let sentence = format!("When {CORDONED} is set to *, it must not contain other values");
        return Err(Conflict::new(&[CORDONED], sentence));
    }

    let dirs = match settings.get("log.dirs") {
        Some(_) => settings.value("log.dirs"),
        None => settings.value("log.dir"),
    };
    let missing: Vec<&str> = cordoned
        .list()
        .iter()
        .filter(|dir| !dirs.list().contains(dir))
        .map(String::as_str)
        .collect();

    if missing.is_empty() {
        return Ok(());
    }

    let sentence = format!(
        "All entries in {CORDONED} must be present in log.dirs or log.dir. Missing entries : {}",
        missing.join(", ")
    );
    Err(Conflict::new(&[CORDONED], sentence))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(pairs: &[(&str, &str)]) -> String {
        check_log(&Settings::of(pairs)).map_or_else(|error| error.to_string(), |()| String::new())
    }

    #[test]
    fn limits_apply_in_every_unit() {
        const RETENTION: &str =
            "log.retention.ms must be unlimited (-1) or, greater than or equal to 1";

        for name in [
            "log.retention.ms",
            "log.retention.minutes",
            "log.retention.hours",
        ] {
            assert_eq!(message(&[(name, "0")]), RETENTION, "{name}");
            assert_eq!(
                (message(&[(name, "1")]), message(&[(name, "-5")])),
                Default::default(),
                "{name}"
            );
        }

        for value in ["0", "-1"] {
            assert_eq!(
                message(&[("log.roll.ms", value)]),
                "log.roll.ms must be greater than or equal to 1"
            );
        }

        let jitter = "log.roll.jitter.ms must be greater than or equal to 0";
        assert_eq!(message(&[("log.roll.jitter.ms", "-1")]), jitter);
        assert_eq!(message(&[("log.roll.jitter.ms", "0")]), "");
    }

    #[test]
    fn only_the_value_in_effect_is_checked() {
        assert_eq!(
            message(&[("log.retention.hours", "0"), ("log.retention.ms", "5")]),
            ""
        );
        assert_ne!(
            message(&[("log.retention.hours", "5"), ("log.retention.minutes", "0")]),
            ""
        );
        assert_eq!(message(&[]), "");
    }

    #[test]
    fn errors_name_the_origin_of_the_setting() {
        let message = |pairs: &[_]| {
            check_node(&Settings::of(pairs))
                .expect_err("the settings are invalid")
                .to_string()
        };
        assert_eq!(
            message(&[("log.retention.hours", "0")]),
            "--set: log.retention.ms must be unlimited (-1) or, greater than or equal to 1"
        );
        assert_eq!(
            message(&[("group.share.min.session.timeout.ms", "45001")]),
            "--set: group.share.session.timeout.ms must be greater than or equal to \
             group.share.min.session.timeout.ms"
        );
        assert_eq!(
            message(&[("max.connections.per.ip.overrides", "a b:5")]),
            "--set: max.connections.per.ip.overrides contains invalid addresses : a b"
        );
    }
}
