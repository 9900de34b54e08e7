//! Faults at an exact operation, so that a test can try every step of a procedure in turn. Nothing
//! here is random. Only the disk of a [`crate::CrashDisk`] has a script.

use super::faults::{DiskOp, FaultEffects};
use super::model::{Inode, Volume};

impl Volume {
    /// Adds the planned faults to the `effects` of an operation. `may_create`: it opens `path` for
    /// writing.
    pub(crate) fn follow_script(
        &mut self,
        op: DiskOp,
        path: &str,
        may_create: bool,
        effects: &mut FaultEffects,
    ) {
        if self.script.is_none() {
            return;
        }

        if self.is_failure_due() {
            effects.eio = true;
            effects.drops_all = true;
        }

        let creates = may_create && !effects.eio && self.resolve(path).is_err();
        if let Some(script) = &mut self.script
            && (op == DiskOp::Write || creates)
            && is_due(&mut script.full_in)
        {
            script.failures += 1;
            effects.enospc = true;
        }
    }

    /// Counts one operation of any kind. True if it must fail.
    pub(crate) fn is_failure_due(&mut self) -> bool {
        let Some(script) = &mut self.script else {
            return false;
        };

        let fails = is_due(&mut script.fail_in);
        if fails {
            script.fail_in = None;
            script.failures += 1;
        }

        if is_due(&mut script.evict_in) {
            script.evict_in = None;
            self.evict_pages();
        }
        fails
    }

    /// Evicts clean pages, but not the lengths of files: what a failed sync dropped then reads as
    /// zeroes.
    fn evict_pages(&mut self) {
        for inode in self.inodes.values_mut() {
            if let Inode::File(file) = inode
                && file.dirty.is_empty()
            {
                let len = file.cache.len();
                file.cache.clone_from(&file.durable);
                file.cache.resize(len, 0);
            }
        }
    }
}

/// Counts down. True from zero on.
fn is_due(countdown: &mut Option<u64>) -> bool {
    let Some(left) = countdown else { return false };
    let is_due = *left == 0;
    *left = left.saturating_sub(1);
    is_due
}
