//! The network as processes and tests see it. `listen.rs` and `stream.rs` implement the runtime's
//! network; this file and `link.rs` have the controls for tests and faults.

mod link;
mod listen;
mod side;
mod stream;
mod tap;

use std::task::Waker;
use std::time::Duration;

pub use listen::CONNECT_TIMEOUT_NS;
pub use side::Side;
pub use stream::SEND_FILE_CHUNK;
pub use tap::{Frame, Tap};

use crate::executor::nanos;
use crate::node::Node;
use crate::state::DRIVER;
use crate::state::network::connection::{CLIENT, SERVER};
use crate::trace::digest;
use crate::world::World;

impl World {
    /// Adds `host` as a name of `node`.
    pub fn alias(&self, host: &str, node: &Node) {
        let mut state = self.lock();
        state.net.aliases.insert(host.to_owned(), node.index());
        let numbers = [digest(host.as_bytes()), node.index() as u64];
        state.note(DRIVER, "alias", &numbers, || host.to_owned());
    }

    /// Lets the name of `named` lead to another node, or to none, for all others among `askers`.
    pub fn misname(&self, named: &Node, askers: &[Node], instead: Option<&Node>) {
        let host = named.name();
        let mut state = self.lock();
        for asker in askers.iter().filter(|asker| asker.index() != named.index()) {
            let key = (asker.index(), named.index());
            state.net.wrong_names.insert(key, instead.map(Node::index));
        }
        state.note(DRIVER, "misname", &[named.index() as u64], || host);
    }

    /// Undoes [`World::misname`] for all names.
    pub fn repair_names(&self) {
        self.lock().net.wrong_names.clear();
    }

    /// Delays one of the connections between `from` and `to`, selected by `which`: what `from`
    /// sends on it arrives at `until` or later. False if there is none.
    pub fn hold_connection(&self, from: &Node, to: &Node, which: u64, until: Duration) -> bool {
        self.lock()
            .network_holds(from.index(), to.index(), which, nanos(until))
    }

    /// Delays the requests on the connection with this number, including those that are on their
    /// way, so that they arrive at `until` or later. False if it no longer exists.
    pub fn hold_requests(&self, connection: u64, until: Duration) -> bool {
        self.lock().hold_side(connection, CLIENT, nanos(until))
    }

    /// As [`World::hold_requests`], for the responses.
    pub fn hold_responses(&self, connection: u64, until: Duration) -> bool {
        self.lock().hold_side(connection, SERVER, nanos(until))
    }

    /// Resets the connection with this number, if it still exists.
    pub fn reset_connection(&self, connection: u64) {
        let woken = self.lock().reset_both_ends(connection);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Resets every connection between `one` and `other`, and returns their number.
    pub fn reset_connections(&self, one: &Node, other: &Node) -> usize {
        let mut state = self.lock();
        let (count, woken) = state.network_resets(one.index(), other.index());
        drop(state);
        woken.into_iter().for_each(Waker::wake);
        count
    }
}
