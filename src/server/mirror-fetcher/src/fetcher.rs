//! Fetches from one broker of the source, over one connection. All its links end with that
//! connection: the next one may reach a process that has lost records, or another cluster.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::{Client, HostPort, RpcClient, RpcConfig};
use milena_mirror_requests::session::{Fetched, Session};
use milena_mirror_requests::source::{self, Routes, unavailable};
use milena_mirror_rules::{CopyError, FetchSize};
use milena_runtime::{Lane, Shared};

use crate::link::Link;
use crate::run::Run;

const OVER_QUOTA: &str = "the source withholds records, because the mirror's quota is used up";

/// The longest pause that a source can ask for.
const QUOTA_WAIT_MAX: Duration = Duration::from_secs(60);
const FETCH_WAIT: Duration = Duration::from_millis(500);

/// The wait while a partition is left out until its followers catch up.
const SHORT_WAIT: Duration = Duration::from_millis(10);

/// A partition counts as busy for this long after its last records.
const BUSY_TIME: Duration = Duration::from_secs(1);

/// How long each idle partition puts off the next fetch of all, while others are busy. So the idle
/// ones take a small, fixed share of a core, and are at most [`FETCH_WAIT`] late.
const PAUSE_PER_IDLE: Duration = Duration::from_micros(50);

/// The links of a fetcher, in the order of their turns; `None` once it has ended.
#[derive(Clone)]
pub(crate) struct Fetcher(Shared<Option<Vec<Arc<Link>>>>);

impl Fetcher {
    pub fn start(run: &Arc<Run>, source: &Client, first: &Arc<Link>) -> Fetcher {
        let fetcher = Fetcher(run.runtime.shared(Some(vec![first.clone()])));
        let work = fetcher
            .clone()
            .work(run.clone(), source.clone(), first.route.address.clone());
        run.runtime.spawn(Lane::Data, "mirror-fetcher", work);
        fetcher
    }

    /// Returns false if the fetcher has ended.
    pub fn add(&self, link: &Arc<Link>) -> bool {
        self.0.with_now(|slot| {
            if let Some(links) = slot {
                links.push(link.clone());
            }
            slot.is_some()
        })
    }

    async fn work(self, run: Arc<Run>, source: Client, address: HostPort) {
        if let Err(error) = self.fetch_from(&run, &source, &address).await {
            for link in self.0.with(Option::take).await.unwrap_or_default() {
                link.fail(error.clone());
            }
        }
    }

    async fn fetch_from(
        &self,
        run: &Run,
        source: &Client,
        address: &HostPort,
    ) -> Result<(), CopyError> {
        let connection = source
            .connect(address, RpcConfig::new(source::CLIENT_ID))
            .await
            .map_err(unavailable)?;
        let greeting = Routes::ask(&connection, &BTreeSet::new())
            .await
            .map_err(unavailable)?;
        greeting.check_cluster(&run.mirror.source)?;

        let mut of_all = Session::default();
        let mut of_busy = Session::default();
        while let Some(links) = self.live_links() {
            let bytes = fetch(run, &connection, &mut of_all, &links, FETCH_WAIT).await?;
            throttle(run, bytes).await;
            fetch_busy(run, &connection, &mut of_busy, links).await?;
        }
        Ok(())
    }

    /// Those that have waited longest for records come first, since a response may not have room
    /// for all. Without links the fetcher ends.
    fn live_links(&self) -> Option<Vec<Arc<Link>>> {
        let mut links = self.0.with_now(|slot| {
            slot.as_mut()?.retain(|link| link.is_live());
            slot.take_if(|links| links.is_empty());
            slot.clone()
        })?;
        links.sort_by_cached_key(|link| link.served_at());
        Some(links)
    }
}

/// Fetches only the busy ones among `links` for a while. Otherwise each record would cost this
/// broker a visit of every partition.
async fn fetch_busy(
    run: &Run,
    connection: &RpcClient,
    session: &mut Session,
    links: Vec<Arc<Link>>,
) -> Result<(), CopyError> {
    let clock = &run.runtime.clock;
    let began = clock.now();
    let (mut busy, idle): (Vec<_>, Vec<_>) = links
        .into_iter()
        .partition(|link| began.since(link.served_at()) < BUSY_TIME);
    let pause = PAUSE_PER_IDLE * u32::try_from(idle.len()).unwrap_or(u32::MAX);

    loop {
        busy.retain(|link| link.is_live());
        let left = pause
            .min(FETCH_WAIT)
            .saturating_sub(clock.now().since(began));
        if busy.is_empty() || left.as_millis() == 0 {
            return Ok(());
        }

        busy.sort_by_cached_key(|link| link.served_at());
        let bytes = fetch(run, connection, session, &busy, left).await?;
        throttle(run, bytes).await;
    }
}

/// Fetches once and appends. Returns the number of bytes.
async fn fetch(
    run: &Run,
    connection: &RpcClient,
    session: &mut Session,
    links: &[Arc<Link>],
    wait_max: Duration,
) -> Result<usize, CopyError> {
    let mut asked = Vec::new();
    let mut wanted = Vec::new();
    for link in links {
        if let Some(position) = link.ready_position() {
            wanted.push(link.wanted(position));
            asked.push((link, position));
        }
    }
    if asked.is_empty() {
        run.runtime.sleep(SHORT_WAIT).await;
        return Ok(0);
    }

    let wait = if asked.len() < links.len() {
        SHORT_WAIT.min(wait_max)
    } else {
        wait_max
    };
    let rate = run.mirror.options.throttle.map_or(u64::MAX, u64::from);
    let size = run.fetch_size.with(|size| *size).await;
    let max_bytes = i32::try_from(rate).unwrap_or(i32::MAX).min(size.get());

    let asked_at = run.runtime.now();
    let answers = match session.fetch(connection, &wanted, wait, max_bytes).await {
        Ok(Fetched::Answers(answers)) => answers,
        Ok(Fetched::Withheld(pause)) => {
            if size.is_smallest() {
                let error = CopyError::Unavailable(OVER_QUOTA.to_owned());
                links
                    .iter()
                    .for_each(|link| run.status.set_error(&link.leader, &error));
            }
            run.fetch_size.with(FetchSize::shrink).await;
            run.runtime.sleep(pause.min(QUOTA_WAIT_MAX)).await;
            return Ok(0);
        }
        Err(error) => {
            run.fetch_size.with(FetchSize::shrink).await;
            return Err(unavailable(error));
        }
    };

    let bytes = answers
        .iter()
        .flatten()
        .flatten()
        .map(|answer| answer.records.len())
        .sum();
    let time = run.runtime.clock.now().since(asked_at.monotonic);
    run.fetch_size.with(|size| size.answered(bytes, time)).await;

    let mut appends = Vec::new();
    for ((link, position), answer) in asked.into_iter().zip(answers) {
        if let Some(answer) = answer {
            appends.push(link.take(connection, position, answer, asked_at.wall.get()));
        }
    }
    join_all(appends).await;
    Ok(bytes)
}

/// Waits until the throttle has paid for `bytes`, after those of the mirror's other fetchers.
async fn throttle(run: &Run, bytes: usize) {
    let Some(rate) = run.mirror.options.throttle else {
        return;
    };
    let cost = Duration::from_secs_f64(bytes as f64 / rate.get() as f64);
    let now = run.runtime.clock.now();
    let paid_at = run
        .next_fetch
        .with(|next| {
            *next = now.max(*next).after(cost);
            *next
        })
        .await;
    run.runtime.sleep_until(paid_at).await;
}
