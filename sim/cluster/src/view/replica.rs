//! The events and actions of a partition's replication core, read from what its broker logs at
//! level `trace`. A line that cannot be parsed stays a log message.

use milena_world::{Data, Event};

use super::Moment;
use super::layer::Layer;

/// The module that logs them.
const MODULE: &str = "milena_broker::partition";

/// Turns `moment` into an event of the core, if `event` is the log line of one.
pub(super) fn describe(moment: &mut Moment, event: &Event, before: &[Moment]) {
    if event.data != Data::Logged(MODULE.to_owned()) {
        return;
    }
    let Some(partition) = field(&event.detail, " partition=") else {
        return;
    };

    let Some((kind, layer, detail)) = parse(&event.detail) else {
        return;
    };

    moment.kind = kind.to_owned();
    moment.layer = layer;
    moment.detail = detail;
    moment.subject = partition.to_owned();

    // one sync reports to several partitions in turn, and what another one was told is no cause
    while let Some(cause) = moment.causes.first().and_then(|cause| before.get(*cause))
        && is_of_core(cause)
        && cause.subject != moment.subject
    {
        moment.causes.clone_from(&cause.causes);
    }
}

/// The kind, layer and detail of the moment for a log line.
fn parse(line: &str) -> Option<(&'static str, Layer, String)> {
    let epoch = number_in(line, "leader_epoch:");

    if line.contains("event=Appended") {
        let end = number_in(line, "log_end:")?;
        Some(("appended", Layer::Replica, format!("log end {end}")))
    } else if line.contains("event=Durable") {
        let end = number_in(line, "log_end:")?;
        Some(("durable", Layer::Replica, format!("below {end}")))
    } else if line.contains("event=BecomeLeader") {
        Some(("leads", Layer::Story, format!("epoch {}", epoch?)))
    } else if line.contains("event=Follow") {
        let detail = epoch.map_or_else(String::new, |epoch| format!("epoch {epoch}"));
        Some(("stops-leading", Layer::Story, detail))
    } else if line.contains("action=AdvanceHighWatermark") {
        let watermark = number_in(line, "high_watermark:")?;
        let detail = match epoch {
            Some(epoch) => format!("{watermark}, epoch {epoch}"),
            None => watermark.to_string(),
        };
        Some(("watermark", Layer::Story, detail))
    } else if line.contains("action=ReviewWaiters") {
        let detail = "waiting requests are checked again".to_owned();
        Some(("review", Layer::Replica, detail))
    } else {
        None
    }
}

fn is_of_core(moment: &Moment) -> bool {
    matches!(
        moment.kind.as_str(),
        "appended" | "durable" | "watermark" | "review" | "leads" | "stops-leading"
    )
}

/// The text after `name`, up to the next space.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(name)?;
    rest.split(' ').next().filter(|value| !value.is_empty())
}

/// The first number after `name`, inside any newtypes.
pub(super) fn number_in(text: &str, name: &str) -> Option<i64> {
    let (_, rest) = text.split_once(name)?;
    let from = rest.find(|c: char| c.is_ascii_digit() || c == '-')?;
    let digits = &rest[from..];
    let to = digits[1..]
        .find(|c: char| !c.is_ascii_digit())
        .map_or(digits.len(), |end| end + 1);
    digits[..to].parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_found_inside_newtypes() {
        let text = "replica partition=t0-1 action=AdvanceHighWatermark \
                    { leader_epoch: LeaderEpoch(3), high_watermark: HighWatermark(Offset(17)) }";
        assert_eq!(field(text, " partition="), Some("t0-1"));
        assert_eq!(number_in(text, "high_watermark:"), Some(17));
        assert_eq!(number_in(text, "leader_epoch:"), Some(3));
        assert_eq!(number_in(text, "log_end:"), None);
    }
}
