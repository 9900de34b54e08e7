//! Which log directory holds the log of a partition. Every read and append asks, and a log seldom
//! moves. So a move adds a link to a chain, which readers follow without a lock.

use std::sync::OnceLock;

use milena_probe::always;

use crate::log_directories::log_directory::LogDirectory;

pub(crate) struct Place {
    directory: LogDirectory,
    next: OnceLock<Box<Place>>,
}

impl Place {
    pub(super) fn new(directory: &LogDirectory) -> Place {
        Place {
            directory: directory.clone(),
            next: OnceLock::new(),
        }
    }

    pub(super) fn directory(&self) -> &LogDirectory {
        &self.last().directory
    }

    pub(super) fn move_to(&self, directory: &LogDirectory) {
        let added = self.last().next.set(Box::new(Place::new(directory)));
        always!(added.is_ok(), "only the holder of the writer moves a log");
    }

    fn last(&self) -> &Place {
        let mut place = self;
        while let Some(next) = place.next.get() {
            place = next;
        }
        place
    }
}
