//! `topics.regex`: the topics that a sink reads, by their names.

use std::sync::{Arc, OnceLock};

use milena_client::TopicName;
use milena_connect_api::Error;
use milena_runtime::sync::Notify;
use milena_text::pattern::{Pattern, TooMuchWork};

/// A consumer takes only yes or no for a topic. If the pattern gives neither, this tells the task,
/// which fails: it must not run on without a topic that it may have to read.
#[derive(Default)]
pub(crate) struct Undecided {
    first: OnceLock<TooMuchWork>,
    has_happened: Notify,
}

impl Undecided {
    /// The test for `subscribe_matching`.
    pub fn test(
        self: &Arc<Self>,
        pattern: Pattern,
    ) -> impl Fn(&TopicName) -> bool + Send + Sync + use<> {
        let undecided = self.clone();
        move |topic| {
            if undecided.first.get().is_some() {
                return false;
            }

            pattern.matches(topic.as_str()).unwrap_or_else(|error| {
                undecided.first.get_or_init(|| error);
                undecided.has_happened.notify_one();
                false
            })
        }
    }

    /// Ends when the pattern has taken too much work for a topic.
    pub async fn failure(&self) -> Error {
        loop {
            if let Some(error) = self.first.get() {
                return Error::Fatal(format!("In topics.regex, {error}"));
            }
            self.has_happened.notified().await;
        }
    }
}
