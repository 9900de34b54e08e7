//! How the controller's listed deviations show in a history.

use milena_samples::timed::{Deviation, Difference, Facts};

pub(super) const DEVIATIONS: &[Deviation] = &[
    ("registers without waiting", registers_early),
    ("stays fenced until it registers", stays_fenced),
    ("a removed replica is not eligible", forgets_removed),
    ("keeps its eligible leaders", keeps_eligible),
    ("a reassignment is complete once", waits_for_min_isr),
    ("does not take replicas that a reassignment", skips_adding),
    ("cancelling a reassignment needs", cancels_without_isr),
    ("a new target replaces", replaces_target),
    ("only while one of its replicas can lead", waits_for_leader),
    ("changes a partition once", changes_once),
];

fn registers_early(found: &Difference<'_>) -> bool {
    let ["register", broker, _] = found.step.0[..] else {
        return false;
    };

    let is_stopping = found
        .before
        .get(&format!("broker {broker}"))
        .ends_with("stopping");
    // A broker that leads nothing may stop at once, and the metadata never shows it as stopping.
    let own_beat = format!("beat {broker} ");
    let mut lines = found.earlier.iter();
    let last_beat = lines.rfind(|line| line.starts_with(&own_beat));
    let has_stopped = last_beat.is_some_and(|line| line.contains("| ok fenced stop"));

    let mut since_heard = found
        .earlier
        .iter()
        .rev()
        .take_while(|line| !is_heard(line, broker));

    found.kafka.get("answer") == "DUPLICATE_BROKER_REGISTRATION"
        && found.milena.get("answer") == "ok"
        && (is_stopping || has_stopped || since_heard.any(|line| line.starts_with("failover")))
}

fn stays_fenced(found: &Difference<'_>) -> bool {
    let ["beat", broker] = found.step.0[..] else {
        return false;
    };
    found.before.get(&format!("broker {broker}")) == "fenced stopping"
        && found.milena.get("answer") == "ok fenced"
}

fn forgets_removed(found: &Difference<'_>) -> bool {
    let replicas = found.milena.numbers("replicas");
    let mut eligible = found.kafka.numbers("elr");
    eligible.retain(|replica| replicas.contains(replica));
    found.is_within(&["elr"]) && found.milena.numbers("elr") == eligible
}

fn keeps_eligible(found: &Difference<'_>) -> bool {
    found.step.has("min.insync.replicas")
        && found.before.get("isr").is_empty()
        && found.is_within(&["elr", "last-elr", "epochs"])
        && found.milena.get("elr") == found.before.get("elr")
        && found.milena.get("last-elr") == found.before.get("last-elr")
}

fn waits_for_min_isr(found: &Difference<'_>) -> bool {
    let replicas = found.kafka.numbers("replicas").len();
    let needed = replicas.min(found.kafka.get("min-isr").parse().unwrap());
    is_moving(&found.milena)
        && !found.step.has("cancel")
        && !is_moving(&found.kafka)
        && found.kafka.numbers("isr").len() < needed
}

fn skips_adding(found: &Difference<'_>) -> bool {
    let adding = found.before.numbers("adding");
    let has_elected = |replica| found.kafka.get("leader") == format!("{replica} recovering");
    let is_skipped = |replica| {
        !found
            .milena
            .get("leader")
            .starts_with(&format!("{replica}"))
    };
    let refuses_operator = found.step.has("UNCLEAN") && found.milena.get("isr").is_empty();
    !refuses_operator
        && found.keys().contains("leader")
        && adding.iter().all(is_skipped)
        && adding.into_iter().any(has_elected)
}

fn cancels_without_isr(found: &Difference<'_>) -> bool {
    let adding = found.before.numbers("adding");
    let has_old = |key| {
        found
            .before
            .numbers(key)
            .iter()
            .any(|replica| !adding.contains(replica))
    };
    if !found.step.has("cancel") || has_old("isr") {
        return false;
    }

    if is_moving(&found.milena) {
        !has_old("elr")
    } else {
        let is_unclean_allowed = found.kafka.get("answer") == "ok";
        has_old("elr") || (is_unclean_allowed && found.milena.get("leader").ends_with("recovering"))
    }
}

/// The lists of added and removed replicas may differ, but no record may be lost.
fn replaces_target(found: &Difference<'_>) -> bool {
    let Some(target) = found.step.numbers("to") else {
        return false;
    };

    let replicas = found.milena.numbers("replicas");
    let stay = |key| {
        found
            .before
            .numbers(key)
            .iter()
            .all(|replica| replicas.contains(replica))
    };
    let in_sync = found.before.numbers("isr").len();
    let min_isr = found.before.get("min-isr").parse().unwrap();
    let has_records = if in_sync == 0 {
        (stay("elr") && stay("last-elr")) || found.kafka.get("leader").ends_with("recovering")
    } else {
        found.milena.numbers("isr").len() >= in_sync.min(min_isr).min(replicas.len())
    };
    is_moving(&found.before) && replicas.starts_with(&target) && has_records
}

fn waits_for_leader(found: &Difference<'_>) -> bool {
    is_moving(&found.milena)
        && !is_moving(&found.kafka)
        && found.kafka.get("leader").starts_with("-1")
        && !found.step.has("cancel")
}

fn changes_once(found: &Difference<'_>) -> bool {
    let cleared_elr = |line: &&str| line.starts_with("set min.insync") && line.contains("elr=");
    // Kafka's surplus change may also complete a reassignment.
    let has_completed = is_moving(&found.milena) && !is_moving(&found.kafka);
    found.step.0[0].ends_with("register")
        && (found.is_within(&["epochs"]) || has_completed)
        && found.kafka.numbers("epochs")[1] == found.milena.numbers("epochs")[1] + 1
        && found.earlier.iter().any(cleared_elr)
}

fn is_moving(facts: &Facts) -> bool {
    !facts.get("adding").is_empty() || !facts.get("removing").is_empty()
}

/// Whether the line has a heartbeat of the broker.
fn is_heard(line: &str, broker: &str) -> bool {
    match line.split(' ').collect::<Vec<_>>()[..] {
        ["beat", sender, ..] => sender == broker && line.contains("| ok"),
        ["pass", _, live, ..] => live.contains(broker),
        _ => false,
    }
}
