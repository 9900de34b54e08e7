//! Producer ids that the shell allocated and no transactional id uses yet.

use std::collections::VecDeque;

use milena_types::{ErrorCode, ProducerId};

/// The most ids that are kept. One is needed when the epochs of a producer are exhausted, after
/// 32,766 of them.
const KEPT_MAX: usize = 16;

/// Producer ids for the next producers. Each is given out once.
#[derive(Clone, Default, Debug)]
pub(crate) struct ProducerIds {
    kept: VecDeque<ProducerId>,
    lacked: bool,
}

impl ProducerIds {
    /// Keeps an id that was allocated. Further ones are dropped: ids are plentiful.
    pub(crate) fn add(&mut self, id: ProducerId) {
        if self.kept.len() < KEPT_MAX {
            self.kept.push_back(id);
        }
    }

    /// Takes an id. Without one, it fails with Kafka's code for this, and a later attempt may
    /// succeed.
    pub(crate) fn take(&mut self) -> Result<ProducerId, ErrorCode> {
        let id = self.kept.pop_front();
        self.lacked |= id.is_none();
        id.ok_or(ErrorCode::CoordinatorLoadInProgress)
    }

    /// Whether an id was lacking since the last call.
    pub(crate) fn has_lacked(&mut self) -> bool {
        std::mem::take(&mut self.lacked)
    }
}
