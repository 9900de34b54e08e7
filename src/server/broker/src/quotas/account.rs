//! Measures one request, charges it to its client, and mutes the connection if the client is above
//! a quota.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_rpc::{Call, ConnectionInfo, Reply, Request, Ticket};
use milena_runtime::Shared;
use milena_security::quota::{Client, FetchVerdict, Kind, Limit};
use milena_wire::ApiKey;

use super::{Quotas, throttle_time};

/// The bytes of a request before its body, without the client id.
const HEADER_BYTES: usize = 10;

/// The costs of one request.
pub(crate) struct Account {
    quotas: Quotas,
    client: Client,
    connection: Arc<ConnectionInfo>,
    spent: Shared<Duration>,
}

impl Account {
    pub(super) fn new(
        quotas: &Quotas,
        client: Client,
        connection: &Arc<ConnectionInfo>,
    ) -> Account {
        Account {
            quotas: quotas.clone(),
            client,
            connection: connection.clone(),
            spent: quotas.runtime.shared(Duration::ZERO),
        }
    }

    /// Answers `request` with `answer`, and throttles.
    pub(crate) async fn serve<F: Future<Output = Call>>(
        self,
        request: Request,
        answer: impl FnOnce(Request) -> F,
    ) -> Call {
        let ticket = request.ticket();

        // charged first, because the next produce request starts before this one is answered
        let for_bytes = if ticket.key == ApiKey::Produce {
            self.charge_produce(&request)
        } else {
            Duration::ZERO
        };
        let call = self.timed(answer(request)).await;
        call.map_reply(|reply| {
            Box::pin(async move {
                let reply = self.timed(reply).await;
                self.throttle(ticket, reply, for_bytes)
            })
        })
    }

    /// Charges the time of the request, and puts the longest of all throttle times into `reply`.
    fn throttle(&self, ticket: Ticket, reply: Reply, for_bytes: Duration) -> Reply {
        // as in Kafka, produce requests without acknowledgement are limited only by their bytes
        let Reply::Send(response) = reply else {
            return reply;
        };

        let for_time = self.charge_time();

        // The controller enforces the quota for mutations, and has put its time into the response.
        let for_mutations = match ticket.key {
            ApiKey::CreateTopics | ApiKey::CreatePartitions | ApiKey::DeleteTopics => {
                throttle_time::of(ticket, &response)
            }
            _ => Duration::ZERO,
        };
        self.mute(Kind::Mutation, for_mutations);

        let longest = for_bytes.max(for_time);
        if longest > for_mutations {
            Reply::Send(throttle_time::with(ticket, response, longest))
        } else {
            Reply::Send(response)
        }
    }

    /// Runs `work`, and counts the time during which it occupies a thread. Waits cost nothing.
    pub(crate) async fn timed<T>(&self, work: impl Future<Output = T>) -> T {
        let clock = &self.quotas.runtime.clock;
        let mut work = pin!(work);
        std::future::poll_fn(|cx| {
            let started = clock.now();
            let polled = work.as_mut().poll(cx);
            self.spent
                .with_now(|spent| *spent += clock.now().since(started));
            polled
        })
        .await
    }

    /// The most bytes of records that a fetch should read.
    pub(crate) fn fetch_bytes_max(&self) -> usize {
        let Some(limit) = self.limit(Kind::Fetch) else {
            return usize::MAX;
        };
        self.quotas
            .usage
            .with_now(|usage| usage.fetch_bytes_max(&limit))
    }

    /// Charges a fetch whose response has `bytes`, and mutes the connection for the time in the
    /// verdict. A client that is already above its quota of time gets nothing and pays nothing, so
    /// that it advances even if each of its fetches exceeds that quota.
    pub(crate) fn charge_fetch(&self, bytes: usize) -> FetchVerdict {
        let owed = self.charge_duration(Duration::ZERO);
        if !owed.is_zero() {
            return FetchVerdict::Withhold(owed);
        }

        let for_time = self.charge_time();
        let Some(limit) = self.limit(Kind::Fetch) else {
            return FetchVerdict::Send(for_time);
        };

        let now = self.quotas.runtime.clock.now();
        let verdict = self
            .quotas
            .usage
            .with_now(|usage| usage.fetch(&limit, bytes, now));
        let (FetchVerdict::Send(time) | FetchVerdict::Withhold(time)) = verdict;
        self.mute(Kind::Fetch, time);
        match verdict {
            FetchVerdict::Send(_) => FetchVerdict::Send(time.max(for_time)),
            FetchVerdict::Withhold(_) => FetchVerdict::Withhold(time.max(for_time)),
        }
    }

    /// Charges the `bytes` of records in a share fetch, and mutes the connection for the time that it
    /// returns. The records are sent anyway: withholding them would use up one of their deliveries.
    pub(crate) fn charge_share_fetch(&self, bytes: usize) -> Duration {
        let Some(limit) = self.limit(Kind::Fetch) else {
            return Duration::ZERO;
        };

        let now = self.quotas.runtime.clock.now();
        let time = self
            .quotas
            .usage
            .with_now(|usage| usage.share_fetch(&limit, bytes, now));
        self.mute(Kind::Fetch, time)
    }

    fn charge_produce(&self, request: &Request) -> Duration {
        let Some(limit) = self.limit(Kind::Produce) else {
            return Duration::ZERO;
        };

        let bytes =
            HEADER_BYTES + request.client_id.as_deref().map_or(0, str::len) + request.body.len();
        let now = self.quotas.runtime.clock.now();
        let time = self
            .quotas
            .usage
            .with_now(|usage| usage.produce(&limit, bytes, now));
        self.mute(Kind::Produce, time)
    }

    fn charge_time(&self) -> Duration {
        self.charge_duration(self.spent.with_now(|spent| *spent))
    }

    fn charge_duration(&self, spent: Duration) -> Duration {
        let Some(limit) = self.limit(Kind::Request) else {
            return Duration::ZERO;
        };

        let now = self.quotas.runtime.clock.now();
        let time = self
            .quotas
            .usage
            .with_now(|usage| usage.request(&limit, spent, now));
        self.mute(Kind::Request, time)
    }

    fn limit(&self, kind: Kind) -> Option<Limit> {
        let snapshot = self.quotas.metadata.snapshot_now();
        snapshot.image.client_quotas().limit(kind, &self.client)
    }

    /// Starts no request of the connection for `time`, which it returns. `kind` is the reason.
    fn mute(&self, kind: Kind, time: Duration) -> Duration {
        if !time.is_zero() {
            sometimes!("a client was throttled");
            self.connection
                .mute_until(self.quotas.runtime.clock.now().after(time));
            self.quotas
                .throttled
                .with_now(|throttled| throttled.note(kind, &self.client, time));
        }
        time
    }
}
