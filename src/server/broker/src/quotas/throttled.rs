//! How long clients were throttled: in all, and for each of those that were throttled last. The
//! memory is bounded however many client ids appear.

use std::collections::VecDeque;
use std::time::Duration;

use milena_metrics::{Latency, Metric, Report};
use milena_security::quota::{Client, Kind};

const THROTTLE: Metric = Metric::histogram(
    "milena_quota_throttle_seconds",
    "The throttle times of requests that were above a quota.",
);
const CLIENT_THROTTLE: Metric = Metric::counter(
    "milena_quota_client_throttle_seconds_total",
    "The sum of the throttle times of a client that was throttled lately.",
);

/// The most pairs of a client and a quota that are remembered.
const CLIENTS_MAX: usize = 100;

/// The quotas that throttle requests.
const KINDS: [Kind; 4] = [Kind::Produce, Kind::Fetch, Kind::Request, Kind::Mutation];

/// The throttle times on this broker.
#[derive(Clone, Default)]
pub(super) struct ThrottledClients {
    /// One for each of [`KINDS`].
    times: [Latency; KINDS.len()],
    /// The client that was throttled last is the first.
    recent: VecDeque<(Kind, Client, Duration)>,
}

impl ThrottledClients {
    /// Notes that `client` must pause for `time` because of its quota of this `kind`.
    pub(super) fn note(&mut self, kind: Kind, client: &Client, time: Duration) {
        tracing::debug!(
            quota = label(kind),
            user = client.user(),
            client_id = client.id(),
            ?time,
            "a client is throttled"
        );

        if let Some(index) = KINDS.iter().position(|known| *known == kind) {
            self.times[index].observe(time);
        }

        let index = self
            .recent
            .iter()
            .position(|(known_kind, known, _)| *known_kind == kind && known == client);
        let earlier = index.and_then(|index| self.recent.remove(index));
        let before = earlier.map_or(Duration::ZERO, |(_, _, total)| total);

        self.recent.truncate(CLIENTS_MAX - 1);
        self.recent
            .push_front((kind, client.clone(), before.saturating_add(time)));
    }

    pub(super) fn report_metrics(&self, report: &mut Report) {
        for (kind, times) in KINDS.into_iter().zip(&self.times) {
            report.add_latency(&THROTTLE, &[("quota", label(kind))], times);
        }

        for (kind, client, total) in &self.recent {
            let labels = [
                ("quota", label(*kind)),
                ("user", client.user()),
                ("client_id", client.id()),
            ];
            report.add(&CLIENT_THROTTLE, &labels, total.as_secs_f64());
        }
    }
}

fn label(kind: Kind) -> &'static str {
    match kind {
        Kind::Produce => "produce",
        Kind::Fetch => "fetch",
        Kind::Request => "request",
        Kind::Mutation => "mutation",
        Kind::Connection => "connection",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_client_ids_do_not_displace_one_that_is_throttled_often() {
        let second = Duration::from_secs(1);
        let mut throttled = ThrottledClients::default();
        for number in 0..1_000 {
            let passing = Client::new("alice", &number.to_string());
            throttled.note(Kind::Fetch, &passing, second);
            throttled.note(Kind::Produce, &Client::new("alice", "steady"), second);
        }

        let mut report = Report::default();
        throttled.report_metrics(&mut report);

        let seconds = |label| report.sum(CLIENT_THROTTLE.name(), &[label]);
        assert_eq!(seconds(("client_id", "steady")), Some(1_000.0));
        assert_eq!(seconds(("quota", "fetch")), Some(99.0));
        assert_eq!(throttled.times[1].count(), 1_000);
    }
}
