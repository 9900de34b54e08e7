//! Dead letters that nobody has dealt with.

use milena_admin::dead_letters::Letter;
use milena_types::TopicName;

use crate::finding::Finding;
use crate::text::{count, last_argument, quoted};

/// The letters of a topic that no group has read, and that were not sent back.
pub(crate) struct Unread {
    pub topic: TopicName,
    /// Their offsets, which transaction markers take too.
    pub offsets: i64,
    /// `None` if the first has no headers of a letter.
    pub first: Option<Letter>,
}

pub(crate) fn finding(unread: &Unread) -> Finding {
    let topic = &unread.topic;
    let what = format!(
        "topic {topic} holds about {} that nobody has read",
        count(unread.offsets, "dead letter")
    );
    let advice = format!(
        "fix the cause, and then send them back on the topic's page of the console, or with \
         `milena topic send-back {}`; or delete them",
        last_argument(topic.as_str())
    );

    let reason = unread
        .first
        .as_ref()
        .and_then(|letter| letter.reason.as_deref());
    let cause = reason.map(|reason| format!("the first one says {}", quoted(reason)));
    Finding::warning("dead-letters-waiting", what, advice)
        .because(cause)
        .about("topic", topic)
}
