//! Adds elections and truncations to the history.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use milena_metadata::Image;
use milena_types::NodeId;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::DefaultGuard;
use tracing::{Event, Metadata, Subscriber};

use super::Served;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Watches until the guard is dropped. It must be called on the thread of the world.
pub(super) fn watch(served: &Served) -> DefaultGuard {
    served
        .cluster
        .spawn("watch-leaders", watch_leaders(served.clone()));
    tracing::subscriber::set_default(Truncations(served.clone()))
}

async fn watch_leaders(served: Served) {
    let metadata = served.cluster.metadata();
    let mut before = metadata.with_image(leaders);
    loop {
        let end = metadata.end();
        while metadata.end() == end {
            served.cluster.world.sleep(POLL_INTERVAL).await;
        }

        let now = metadata.with_image(leaders);
        for (partition, leader) in &now {
            if before
                .get(partition)
                .is_some_and(|earlier| earlier != leader)
            {
                let text = match leader {
                    Some(leader) => format!("n{leader} is elected leader of {partition}"),
                    None => format!("{partition} has no leader"),
                };
                served.note_in(Some(partition.clone()), *leader, text);
            }
        }
        before = now;
    }
}

fn leaders(image: &Image) -> BTreeMap<String, Option<NodeId>> {
    let mut leaders = BTreeMap::new();
    for topic in image.topics() {
        for (index, partition) in &topic.partitions {
            leaders.insert(format!("{}-{index}", topic.name), partition.leader);
        }
    }
    leaders
}

/// Reads what followers log. A truncated log grows again at once, so polling would miss it.
struct Truncations(Served);

impl Subscriber for Truncations {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let has = |name: &&str| metadata.fields().field(name).is_some();
        metadata.is_event() && ["message", "partition", "from", "to"].iter().all(has)
    }

    fn event(&self, event: &Event<'_>) {
        let mut fields = BTreeMap::new();
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            fields.insert(field.name(), format!("{value:?}"));
        });

        let [message, partition, from, to] = ["message", "partition", "from", "to"]
            .map(|name| fields.remove(name).unwrap_or_default());
        if message.starts_with("log truncated") && from != to {
            let text = format!("a replica of {partition} truncates its log from {from} to {to}");
            self.0.note_in(Some(partition), None, text);
        }
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
