//! File descriptors. A process needs one for each open file, listener and connection, and for a
//! moment to list or sync a directory. Its machine may limit their number.

use std::io;

use crate::fact::WorldFact;
use crate::port::Port;
use crate::state::State;
use crate::state::strike::Effect;

/// The process has no descriptor left.
pub(crate) const EMFILE: i32 = 24;

/// A descriptor of a process. It must not be dropped while the world is locked.
pub(crate) struct Descriptor(Port);

impl State {
    /// Fails unless the process of `port` may have another descriptor.
    pub(crate) fn check_descriptors(&mut self, port: &Port) -> io::Result<()> {
        let node = &mut self.nodes[port.node];
        let Some(limit) = node.descriptor_limit else {
            return Ok(());
        };
        if node.descriptors < limit {
            return Ok(());
        }

        node.stats.descriptors_denied += 1;
        self.strike(port.node, Effect::NoDescriptor);
        self.note(port.node, "no-descriptor", &[limit as u64], || {
            format!("the limit is {limit}")
        });
        self.describe(|| WorldFact::NoDescriptor);
        Err(io::Error::from_raw_os_error(EMFILE))
    }

    /// Another descriptor for the process of `port`.
    pub(crate) fn take_descriptor(&mut self, port: &Port) -> io::Result<Descriptor> {
        if self.alive(port.node, port.incarnation) {
            self.check_descriptors(port)?;
            self.nodes[port.node].descriptors += 1;
        }
        Ok(Descriptor(port.clone()))
    }
}

impl Port {
    pub(crate) fn take_descriptor(&self) -> io::Result<Descriptor> {
        self.world.lock().take_descriptor(self)
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        let Descriptor(port) = self;
        let mut state = port.world.lock();
        if state.alive(port.node, port.incarnation) {
            state.nodes[port.node].descriptors -= 1;
        }
    }
}
