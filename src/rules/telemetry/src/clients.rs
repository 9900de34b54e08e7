//! The client instances that a broker knows: when each may send its next request, and what it has
//! pushed last. Nothing here needs to survive: a client that is unknown is accepted as a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_batch::Compression;
use milena_config::TelemetryConfig;
use milena_machine::SharedLimit;
use milena_types::{ErrorCode, Instant, Uuid};
use milena_wire::Str;
use milena_wire::messages::get_telemetry_subscriptions_response::GetTelemetrySubscriptionsResponse;
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;

use crate::client::Client;
use crate::metrics::{Counts, LastPush, TelemetryMetrics};
use crate::push::{Push, compression_of};
use crate::subscriptions::Subscription;

/// The instances that a broker remembers, as in Kafka.
pub(crate) const INSTANCES_MAX: usize = 16_384;
/// An instance is forgotten after three intervals without a request, but not sooner than this. It
/// is also how long the last push of a client that has ended stays, so that a scrape sees it.
const EXPIRY_MIN: Duration = Duration::from_secs(60);
/// The shortest time between two searches for expired instances.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// In order of preference.
const CODECS: [Compression; 4] = [
    Compression::Zstd,
    Compression::Lz4,
    Compression::Gzip,
    Compression::Snappy,
];

/// The clients of one broker.
#[derive(Debug)]
pub struct Clients {
    config: TelemetryConfig,
    instances: BTreeMap<Uuid, Instance>,
    /// The same instances, by the time of their last request.
    by_last_request: BTreeSet<(Instant, Uuid)>,
    /// The series of all instances, by principal.
    series: SharedLimit<String>,
    last_sweep: Instant,
    counts: Counts,
}

#[derive(Debug)]
struct Instance {
    subscription_id: i32,
    interval: Duration,
    /// The time of the last request, whether it was accepted or not.
    last_request: Instant,
    pace: Pace,
    is_terminated: bool,
    last_push: Option<Arc<LastPush>>,
}

/// Which request a client may send before its interval has passed.
#[derive(Clone, Copy, Debug)]
enum Pace {
    /// Both: the client is new, or its subscription has changed.
    Unlimited,
    /// A push. Clients send their first one after half an interval or more, to spread the load.
    Subscribed(Instant),
    /// None.
    Pushed(Instant),
    /// A request for the subscription, because the push at this time did not fit it.
    Mismatched(Instant),
}

impl Clients {
    /// A broker that knows no client yet.
    pub fn new(config: TelemetryConfig) -> Clients {
        Clients {
            config,
            instances: BTreeMap::new(),
            by_last_request: BTreeSet::new(),
            series: SharedLimit::new(config.max_series),
            last_sweep: Instant::default(),
            counts: Counts::default(),
        }
    }

    /// Answers GetTelemetrySubscriptions of the instance `id`.
    pub fn subscribe(
        &mut self,
        id: Uuid,
        subscription: &Subscription,
        now: Instant,
    ) -> GetTelemetrySubscriptionsResponse {
        let instance = self.touch(id, subscription, now);
        if let Pace::Subscribed(last) | Pace::Pushed(last) = instance.pace
            && now.since(last) < instance.interval
        {
            return GetTelemetrySubscriptionsResponse {
                error_code: ErrorCode::ThrottlingQuotaExceeded.code(),
                ..Default::default()
            };
        }
        instance.pace = Pace::Subscribed(now);

        let prefixes = subscription.metrics.iter();
        GetTelemetrySubscriptionsResponse {
            client_instance_id: id,
            subscription_id: subscription.id,
            accepted_compression_types: CODECS.map(|codec| codec.id().cast_signed()).to_vec(),
            push_interval_ms: i32::try_from(subscription.interval.as_millis()).unwrap_or(i32::MAX),
            telemetry_max_bytes: i32::try_from(self.config.max_bytes).unwrap_or(i32::MAX),
            // Prometheus needs totals, and they survive a lost push or a move to another broker.
            delta_temporality: false,
            requested_metrics: prefixes.map(|prefix| Str::copy_from(prefix)).collect(),
            ..Default::default()
        }
    }

    /// Checks everything of a push but its metrics, in Kafka's order.
    pub fn admit_push(
        &mut self,
        request: &PushTelemetryRequest,
        subscription: &Subscription,
        now: Instant,
    ) -> Result<(), ErrorCode> {
        let id = request.client_instance_id;
        if id == Uuid::ZERO || id == Uuid::ONE {
            return Err(ErrorCode::InvalidRequest);
        }

        let max_bytes = self.config.max_bytes;
        let instance = self.touch(id, subscription, now);
        if instance.is_terminated {
            return Err(ErrorCode::InvalidRequest);
        }

        // A client that ends may push once more without waiting.
        if let Pace::Pushed(last) | Pace::Mismatched(last) = instance.pace
            && now.since(last) < instance.interval
            && !request.terminating
        {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        instance.is_terminated = request.terminating;

        // After these two errors, clients ask for their subscription at once.
        if request.subscription_id != subscription.id {
            instance.pace = Pace::Mismatched(now);
            return Err(ErrorCode::UnknownSubscriptionId);
        }
        if compression_of(request).is_none() {
            instance.pace = Pace::Mismatched(now);
            return Err(ErrorCode::UnsupportedCompressionType);
        }

        instance.pace = Pace::Pushed(now);
        if request.metrics.len() > max_bytes {
            return Err(ErrorCode::TelemetryTooLarge);
        }
        Ok(())
    }

    /// Replaces the series of `client` by those of a push that was admitted, as far as there is
    /// room. Clients that have series keep their room, so that new ones cannot tear gaps into them.
    pub fn store(&mut self, client: &Client, push: Push) {
        let Push {
            mut series,
            dropped,
        } = push;
        self.counts.dropped_points += dropped as u64;

        // Other clients may have displaced this one while its push was decoded.
        let Some(instance) = self.instances.get_mut(&client.instance_id) else {
            self.counts.dropped_points += series.len() as u64;
            return;
        };

        instance.drop_series(&mut self.series);
        let room = self.series.room(&client.principal);
        self.counts.dropped_points += series.len().saturating_sub(room) as u64;
        series.truncate(room);
        series.shrink_to_fit();

        if !series.is_empty() {
            self.series.take(&client.principal, series.len());
            instance.last_push = Some(Arc::new(LastPush::new(client, series)));
        }
    }

    /// Counts the answer to a push.
    pub fn count_push(&mut self, answer: ErrorCode) {
        *self.counts.pushes.entry(answer.name()).or_default() += 1;
    }

    /// What a scrape at `now` shows. The series are shared, not copied.
    pub fn metrics(&mut self, now: Instant) -> TelemetryMetrics {
        self.sweep(now);

        let instances = self.instances.values();
        TelemetryMetrics {
            pushes: instances
                .filter_map(|instance| instance.last_push.clone())
                .collect(),
            counts: self.counts.clone(),
            limits: [
                (
                    "milena.telemetry.max.series",
                    self.series.total(),
                    self.config.max_series,
                ),
                ("telemetry.clients", self.instances.len(), INSTANCES_MAX),
            ],
        }
    }

    /// Notes a request of the instance `id`, which may be new.
    fn touch(&mut self, id: Uuid, subscription: &Subscription, now: Instant) -> &mut Instance {
        self.sweep(now);
        if !self.instances.contains_key(&id)
            && self.instances.len() >= INSTANCES_MAX
            && let Some(&(_, longest_silent)) = self.by_last_request.first()
        {
            self.remove(longest_silent);
            self.counts.evicted_clients += 1;
        }

        let instance = self.instances.entry(id).or_insert(Instance {
            subscription_id: subscription.id,
            interval: subscription.interval,
            last_request: now,
            pace: Pace::Unlimited,
            is_terminated: false,
            last_push: None,
        });

        self.by_last_request.remove(&(instance.last_request, id));
        self.by_last_request.insert((now, id));
        instance.last_request = now;

        if instance.subscription_id != subscription.id {
            instance.subscription_id = subscription.id;
            instance.interval = subscription.interval;
            instance.pace = Pace::Unlimited;

            // No push would ever replace them.
            if subscription.metrics.is_empty() {
                instance.drop_series(&mut self.series);
            }
        }
        instance
    }

    /// Forgets the instances that have expired.
    fn sweep(&mut self, now: Instant) {
        if now.since(self.last_sweep) < SWEEP_INTERVAL {
            return;
        }
        self.last_sweep = now;

        let mut expired = Vec::new();
        for (id, instance) in &self.instances {
            if now.since(instance.last_request) >= instance.expiry() {
                expired.push(*id);
            }
        }
        for id in expired {
            self.remove(id);
        }
    }

    fn remove(&mut self, id: Uuid) {
        if let Some(mut instance) = self.instances.remove(&id) {
            self.by_last_request.remove(&(instance.last_request, id));
            instance.drop_series(&mut self.series);
        }
    }
}

impl Instance {
    /// How long it is kept without a request.
    fn expiry(&self) -> Duration {
        if self.is_terminated {
            EXPIRY_MIN
        } else {
            EXPIRY_MIN.max(3 * self.interval)
        }
    }

    /// Forgets the last push, and frees its room in `limit`.
    fn drop_series(&mut self, limit: &mut SharedLimit<String>) {
        if let Some(push) = self.last_push.take() {
            limit.release(&push.principal, push.series.len());
        }
    }
}
