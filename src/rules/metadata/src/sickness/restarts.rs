//! Finds the brokers that start again and again, and always end before they have caught up.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Instant, NodeId};

use crate::image::Image;

/// A broker that has served for so long is back, even if some replica is still out of sync.
const STEADY: Duration = Duration::from_secs(300);
/// With so many starts since it was last back, a broker is in a crash loop.
const LOOPING_STARTS: u32 = 3;

/// How far a broker has come since it last began to serve.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Comeback {
    /// It is back.
    Complete,
    /// Some of its replicas are not in sync yet.
    CatchingUp,
    /// The same, and its previous starts got no further.
    Looping,
}

/// For each broker that is not back: the number of its starts, and the time of the last one.
#[derive(Default, Debug)]
pub(crate) struct Restarts(BTreeMap<NodeId, (u32, Instant)>);

impl Restarts {
    /// Notes a heartbeat after which the broker is not fenced. `image` is from before it.
    pub(crate) fn note_serving(&mut self, image: &Image, id: NodeId, now: Instant) {
        if image.broker(id).is_some_and(|broker| broker.fenced) {
            let (starts, started_at) = self.0.entry(id).or_default();
            *starts = starts.saturating_add(1);
            *started_at = now;
        }

        if let Some(&(_, started_at)) = self.0.get(&id)
            && (now.since(started_at) >= STEADY || is_in_sync(image, id))
        {
            self.0.remove(&id);
        }
    }

    pub(crate) fn comeback(&self, id: NodeId) -> Comeback {
        match self.0.get(&id) {
            None => Comeback::Complete,
            Some(&(starts, _)) if starts < LOOPING_STARTS => Comeback::CatchingUp,
            Some(_) => Comeback::Looping,
        }
    }
}

/// Whether the broker is in the ISR wherever it has a leader to follow, apart from moves to it.
fn is_in_sync(image: &Image, id: NodeId) -> bool {
    let mut partitions = image.topics().flat_map(|topic| topic.partitions.values());
    partitions.all(|partition| {
        let must_follow = partition.leader.is_some()
            && partition.replicas.contains(&id)
            && !partition.adding.contains(&id);
        !must_follow || partition.isr.contains(&id)
    })
}
