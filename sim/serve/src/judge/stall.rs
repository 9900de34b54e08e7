//! What the last write says about a program that has stopped making progress.

use super::{Event, Transcript};

/// Where the program may hang, and how it gets out. A client library can hang under a program that
/// has no bug of its own, and then the log says little.
pub(crate) fn stall_hint(transcript: &Transcript) -> Option<&'static str> {
    let (event, write) = transcript.writes().last()?;
    let writer = event.sender.peer;
    let was_restarted = transcript
        .peers
        .iter()
        .any(|peer| peer.copy == writer.copy && peer.start > writer.start);
    let is_later_commit = |other: &Event| other.is_commit() && other.at >= event.at;
    if was_restarted || transcript.events.iter().any(is_later_commit) {
        return None;
    }

    if write.answer.is_refused() {
        Some(
            "The last write was refused, and no other has followed. Some producers fail for good \
             after such an error: create a new one, or exit.",
        )
    } else if write.is_transactional && transcript.has_transactional_commits {
        Some(
            "The last transaction was never committed. A client can hang in a transactional call: \
             limit the time of a transaction, and exit when it is over.",
        )
    } else {
        None
    }
}
