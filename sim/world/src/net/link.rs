//! Changes, blocks and repairs the links between nodes.

use crate::fact::WorldFact;
use crate::node::Node;
use crate::state::DRIVER;
use crate::state::network::link::Link;
use crate::trace::digest;
use crate::world::World;

impl World {
    /// Changes the link from `from` to `to`.
    pub fn link(&self, from: &Node, to: &Node, change: impl FnOnce(&mut Link)) {
        let from = from.index();
        let to = to.index();
        let mut state = self.lock();
        let before = state.net.link(from, to);
        let mut link = before.clone();
        change(&mut link);

        let text = format!(
            "{} to {}: {link:?}",
            state.nodes[from].name, state.nodes[to].name
        );
        state.net.stats.link_changes += 1;

        let is_widened = before.segment_bytes_max.is_some() && link.segment_bytes_max.is_none();
        let healed = (before.blocked || is_widened) && !link.blocked;
        let link_state = link.state();
        state.net.links.insert((from, to), link);
        let hashed = [from as u64, to as u64, digest(text.as_bytes())];
        state.note(DRIVER, "link", &hashed, || text);
        let sender = state.nodes[from].name.clone();
        let receiver = state.nodes[to].name.clone();
        state.describe(|| WorldFact::Link {
            from: sender.to_string(),
            to: receiver.to_string(),
            state: link_state,
        });

        let woken = if healed {
            state.network_heals(from, to)
        } else {
            Vec::new()
        };
        drop(state);
        woken.into_iter().for_each(std::task::Waker::wake);
    }

    /// Whether nothing passes from `from` to `to`.
    pub fn is_blocked(&self, from: &Node, to: &Node) -> bool {
        self.lock()
            .net
            .links
            .get(&(from.index(), to.index()))
            .is_some_and(|link| link.blocked)
    }

    /// Blocks all links between `these` and `those` in both directions.
    pub fn partition(&self, these: &[Node], those: &[Node]) {
        self.set_blocked(these, those, true);
    }

    /// Undoes [`World::partition`] for these pairs.
    pub fn heal(&self, these: &[Node], those: &[Node]) {
        self.set_blocked(these, those, false);
    }

    /// Resets every link to its initial state.
    pub fn heal_all(&self) {
        let nodes = self.nodes();
        for from in &nodes {
            for to in &nodes {
                let pair = (from.index(), to.index());
                if self.lock().net.links.contains_key(&pair) {
                    self.link(from, to, |link| *link = Link::default());
                }
            }
        }
    }

    fn set_blocked(&self, these: &[Node], those: &[Node], blocked: bool) {
        for this in these {
            for that in those {
                self.link(this, that, |link| link.blocked = blocked);
                self.link(that, this, |link| link.blocked = blocked);
            }
        }
    }
}
