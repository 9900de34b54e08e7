//! What the application and the tasks of an instance tell each other: pause, stop, and the first
//! failure.

use milena_runtime::{Runtime, Shared, Signal};

use crate::StreamsError;

/// What the tasks should do.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ControlFlags {
    pub(crate) is_paused: bool,
    pub(crate) is_stopping: bool,
    /// The threads do not leave the group when they stop.
    pub(crate) stays_in_group: bool,
    /// Rises when the number of partitions of a topic changes. Then all tasks start again.
    pub(crate) topics_version: u64,
}

pub(crate) struct Control {
    status: Shared<(ControlFlags, Option<StreamsError>)>,
    /// Raised when the flags or the state of a task change.
    pub(crate) changed: Signal,
}

impl Control {
    pub(crate) fn new(runtime: &Runtime) -> Control {
        Control {
            status: runtime.shared(Default::default()),
            changed: Signal::new(),
        }
    }

    pub(crate) fn flags(&self) -> ControlFlags {
        self.status.with_now(|(flags, _)| *flags)
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut ControlFlags)) {
        self.status.with_now(|(flags, _)| change(flags));
        self.changed.raise();
    }

    /// Stops the instance without a further commit. The first failure is kept.
    pub(crate) fn fail(&self, error: StreamsError) {
        self.status.with_now(|(flags, failure)| {
            flags.is_stopping = true;
            if failure.is_none() {
                tracing::error!("the instance stops: {error}");
                *failure = Some(error);
            }
        });

        self.changed.raise();
    }

    /// The first failure of the instance, if it has one.
    pub(crate) fn outcome(&self) -> Result<(), StreamsError> {
        match self.status.with_now(|(_, failure)| failure.clone()) {
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    pub(crate) async fn until_stopping(&self) {
        self.changed.until(|| self.flags().is_stopping).await;
    }
}
