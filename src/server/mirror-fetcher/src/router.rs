//! Links each partition that this broker leads to its leader in the source, and again when the link
//! has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, HostPort};
use milena_mirror_requests::source::{Route, Routes, unavailable};
use milena_mirror_requests::topics::{readable_settings, values};
use milena_mirror_rules::settings::tombstone_ms;
use milena_mirror_rules::{CopyError, PartitionState, Phase};
use milena_types::{TopicIdPartition, TopicName};

use crate::fetcher::Fetcher;
use crate::leader::LeaderPartition;
use crate::link::Link;
use crate::run::Run;

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// How often all partitions are looked up. A leader that is cut off from its cluster does not say
/// that it was replaced, and a stop may have rested on old metadata.
const REVIEW_INTERVAL: Duration = Duration::from_secs(5);

struct Router {
    run: Arc<Run>,
    source: Client,
    /// The newest link of each partition, even if it has ended.
    links: BTreeMap<TopicIdPartition, Arc<Link>>,
    /// The partitions for which the last look-up has found a reason to stop.
    unroutable: BTreeSet<TopicIdPartition>,
    fetchers: BTreeMap<HostPort, Fetcher>,
    /// For how long the source kept tombstones at the last look-up. The settings of a copy are old
    /// after a pause, which is just when this matters.
    tombstone_ms: BTreeMap<TopicName, i64>,
}

pub(crate) async fn work(run: Arc<Run>, source: Client) {
    let mut router = Router {
        run: run.clone(),
        source,
        links: BTreeMap::new(),
        unroutable: BTreeSet::new(),
        fetchers: BTreeMap::new(),
        tombstone_ms: BTreeMap::new(),
    };

    let mut next_review = run.runtime.clock.now();
    while run.goes_on() {
        let now = run.runtime.clock.now();
        let is_review = now >= next_review;
        if is_review {
            next_review = now.after(REVIEW_INTERVAL);
            router.unroutable.clear();
        }

        router.round(is_review).await;
        run.runtime.sleep(POLL_INTERVAL).await;
    }
}

impl Router {
    async fn round(&mut self, is_review: bool) {
        let all = self.run.led_partitions(Phase::Following);
        self.links.retain(|id, link| {
            let is_current = all
                .get(id)
                .is_some_and(|leader| leader.is_same(&link.leader));
            if !is_current {
                link.retire();
            }
            is_current
        });

        let mut due = Vec::new();
        let mut updates = Vec::new();
        for (id, leader) in all {
            if leader.state.differs_at.is_some() || self.unroutable.contains(&id) {
                continue;
            }
            let Some(link) = self.links.get(&id) else {
                due.push(leader);
                continue;
            };
            match link.failure() {
                Some(CopyError::Differs(offset)) => updates.push(leader.update(PartitionState {
                    differs_at: Some(offset),
                    ..leader.state.clone()
                })),
                Some(CopyError::Unavailable(_)) => due.push(leader),
                _ if is_review => due.push(leader),
                _ => {}
            }
        }
        self.run.store(&updates).await;
        if due.is_empty() {
            return;
        }

        let routes = self.look_up(&due).await;
        for leader in due {
            match route_of(&leader, &routes) {
                _ if !self.run.goes_on() => return,
                Ok(route) => self.link(leader, route),
                Err(error) => self.refuse(&leader, error),
            }
        }
    }

    async fn look_up(&mut self, due: &[LeaderPartition]) -> Result<Routes, CopyError> {
        let topics =
            BTreeSet::from_iter(due.iter().map(|leader| leader.partition.name.topic.clone()));
        let connection = self.source.any_connection().await.map_err(unavailable)?;
        let routes = Routes::ask(&connection, &topics)
            .await
            .map_err(unavailable)?;
        routes.check_cluster(&self.run.mirror.source)?;

        // From this answer the client learns the brokers that it can ask beside the bootstrap servers.
        if self.source.cluster().await.brokers.len() != routes.broker_count() {
            self.source.describe_cluster().await.map_err(unavailable)?;
        }

        let mut unlinked = BTreeSet::new();
        for leader in due {
            let name = &leader.partition.name;
            if routes
                .to(name)
                .is_ok_and(|route| !self.is_linked(leader, &route))
            {
                unlinked.insert(name.topic.clone());
            }
        }

        // `metadata_sync` reports the topics whose settings the login may not read.
        let keys = ["cleanup.policy", "delete.retention.ms"];
        let found = readable_settings(
            &self.source,
            &Vec::from_iter(unlinked),
            &keys,
            &mut Vec::new(),
        )
        .await
        .map_err(unavailable)?;
        self.tombstone_ms = found
            .into_iter()
            .filter_map(|(topic, settings)| Some((topic, tombstone_ms(&values(settings))?)))
            .collect();
        Ok(routes)
    }

    fn is_linked(&self, leader: &LeaderPartition, route: &Route) -> bool {
        self.links
            .get(&leader.partition.id)
            .is_some_and(|link| link.is_live() && link.route.epoch >= route.epoch)
    }

    fn link(&mut self, leader: LeaderPartition, route: Route) {
        if let Some(old) = self.links.get(&leader.partition.id) {
            if self.is_linked(&leader, &route)
                || matches!(old.failure(), Some(CopyError::Differs(_)))
            {
                return;
            }
            old.retire();
        }

        let of_source = self.tombstone_ms.get(&leader.partition.name.topic).copied();
        let link = match Link::new(&self.run, &leader, route, of_source) {
            Ok(link) => Arc::new(link),
            Err(error) => return self.run.status.set_error(&leader, &error),
        };
        self.links.insert(leader.partition.id, link.clone());

        let address = &link.route.address;
        if !self
            .fetchers
            .get(address)
            .is_some_and(|fetcher| fetcher.add(&link))
        {
            let fetcher = Fetcher::start(&self.run, &self.source, &link);
            self.fetchers.insert(address.clone(), fetcher);
        }
    }

    fn refuse(&mut self, leader: &LeaderPartition, error: CopyError) {
        let id = leader.partition.id;
        if error.is_stop() {
            self.unroutable.insert(id);
        }
        match self.links.get(&id).filter(|link| link.is_live()) {
            Some(link) if error.is_stop() => link.fail(error),
            // One broker that does not answer is no reason to leave a leader that does.
            Some(_) => {}
            None => self.run.status.set_error(leader, &error),
        }
    }
}

fn route_of(
    leader: &LeaderPartition,
    routes: &Result<Routes, CopyError>,
) -> Result<Route, CopyError> {
    let route = routes
        .as_ref()
        .map_err(CopyError::clone)?
        .to(&leader.partition.name)?;
    if !leader.origin.has_source(route.topic_id) {
        return Err(CopyError::Recreated);
    }
    Ok(route)
}
