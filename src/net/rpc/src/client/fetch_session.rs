//! The client's side of a fetch session (KIP-227). The broker remembers the requested partitions,
//! so only changes are sent. After a request without a reply, a new session is started. Pure.

use milena_types::{ErrorCode, TopicIdPartition};
use milena_wire::messages::fetch_request::ForgottenTopic;

/// The epoch that starts a session.
const INITIAL: i32 = 0;
/// The epoch of a request without a session.
const FINAL: i32 = -1;

/// The partitions that a broker remembers. `K` identifies a partition, and `V` is the data
/// requested for it.
#[derive(Clone, Debug)]
pub struct FetchSession<K, V> {
    /// The session id that the broker assigned last; 0 if there is none.
    id: i32,
    /// The epoch of the next request. Until the current request is answered, it is that of a new
    /// session.
    epoch: i32,
    /// The epoch of the last request.
    last_epoch: i32,
    /// The partitions in the last request, in order.
    known: Vec<(K, V)>,
}

/// The session part of a fetch request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SessionRequest<K, V> {
    /// `session_id`.
    pub id: i32,
    /// `session_epoch`.
    pub epoch: i32,
    /// Partitions that are new or have changed.
    pub wanted: Vec<(K, V)>,
    /// Partitions that are no longer requested.
    pub forgotten: Vec<K>,
}

impl<K, V> Default for FetchSession<K, V> {
    fn default() -> Self {
        FetchSession {
            id: 0,
            epoch: INITIAL,
            last_epoch: INITIAL,
            known: Vec::new(),
        }
    }
}

impl<K, V> SessionRequest<K, V> {
    /// A request with all partitions and without a session.
    pub fn without_session(wanted: Vec<(K, V)>) -> SessionRequest<K, V> {
        SessionRequest {
            id: 0,
            epoch: FINAL,
            wanted,
            forgotten: Vec::new(),
        }
    }

    /// Whether the request has all partitions.
    pub fn is_whole(&self) -> bool {
        self.epoch == INITIAL || self.epoch == FINAL
    }
}

impl<K: Clone + Ord, V: Clone + PartialEq> FetchSession<K, V> {
    /// Whether the broker remembers the partitions of the last request.
    pub fn is_kept(&self) -> bool {
        self.epoch != INITIAL
    }

    /// The next request, after which the broker knows that `wanted` is the complete list of
    /// partitions. The list must be sorted and without duplicates.
    pub fn next_request(&mut self, wanted: Vec<(K, V)>) -> SessionRequest<K, V> {
        assert!(
            wanted.is_sorted_by(|(key, _), (next_key, _)| key < next_key),
            "partitions are sorted and unique"
        );

        // If no answer arrives, it is unknown what the broker remembers. So the next request starts
        // a new session, unless `handle_response` says otherwise.
        let epoch = std::mem::replace(&mut self.epoch, INITIAL);
        self.last_epoch = epoch;
        let before = std::mem::replace(&mut self.known, wanted);
        let id = self.id;
        if epoch == INITIAL {
            return SessionRequest {
                id,
                epoch,
                wanted: self.known.clone(),
                forgotten: Vec::new(),
            };
        }

        // Both lists are sorted, so one pass finds the differences.
        let mut changed = Vec::new();
        let mut forgotten = Vec::new();
        let mut before = before.into_iter().peekable();
        for (key, value) in &self.known {
            while let Some((gone, _)) = before.next_if(|(old, _)| old < key) {
                forgotten.push(gone);
            }

            let known_to_broker = before.next_if(|(old, _)| old == key);
            if known_to_broker.is_none_or(|(_, old_value)| old_value != *value) {
                changed.push((key.clone(), value.clone()));
            }
        }
        forgotten.extend(before.map(|(gone, _)| gone));

        SessionRequest {
            id,
            epoch,
            wanted: changed,
            forgotten,
        }
    }

    /// Processes the broker's answer to the last request: its `error`, and the session `id`.
    /// Returns false if the broker no longer has the session, so that all partitions must be
    /// requested again.
    pub fn handle_response(&mut self, id: i32, error: ErrorCode) -> bool {
        match error {
            ErrorCode::None => {
                self.id = id;

                // A broker without a session returns 0.
                self.epoch = if id == 0 {
                    INITIAL
                } else {
                    next_epoch(self.last_epoch)
                };
                true
            }
            ErrorCode::FetchSessionIdNotFound => {
                self.id = 0;
                self.last_epoch == INITIAL
            }
            // The next request replaces the session.
            ErrorCode::InvalidFetchSessionEpoch | ErrorCode::FetchSessionTopicIdError => {
                self.last_epoch == INITIAL
            }
            _ => true,
        }
    }
}

/// Groups the partitions that are no longer requested by topic, as the request needs it.
pub fn forgotten_topics(partitions: &[TopicIdPartition]) -> Vec<ForgottenTopic> {
    let mut topics = Vec::new();
    for of_topic in partitions.chunk_by(|id, next| id.topic_id == next.topic_id) {
        topics.push(ForgottenTopic {
            topic_id: of_topic[0].topic_id,
            partitions: of_topic.iter().map(|id| id.partition.get()).collect(),
            ..Default::default()
        });
    }
    topics
}

/// The epoch after `epoch`. It skips 0, which would start a new session.
fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    type Session = FetchSession<u8, i64>;

    fn news(
        id: i32,
        epoch: i32,
        wanted: &[(u8, i64)],
        forgotten: &[u8],
    ) -> SessionRequest<u8, i64> {
        SessionRequest {
            id,
            epoch,
            wanted: wanted.to_vec(),
            forgotten: forgotten.to_vec(),
        }
    }

    #[test]
    fn a_session_request_has_only_changes() {
        let mut session = Session::default();
        assert_eq!(
            session.next_request(vec![(1, 0), (3, 0), (5, 0)]),
            news(0, 0, &[(1, 0), (3, 0), (5, 0)], &[])
        );
        assert!(session.handle_response(77, ErrorCode::None) && session.is_kept());
        assert_eq!(
            session.next_request(vec![(2, 0), (3, 9), (5, 0)]),
            news(77, 1, &[(2, 0), (3, 9)], &[1])
        );
        assert!(session.handle_response(77, ErrorCode::None));
        assert_eq!(
            session.next_request(vec![(2, 0)]),
            news(77, 2, &[], &[3, 5])
        );
    }

    #[test]
    fn an_unanswered_request_starts_a_new_session() {
        let mut session = Session::default();
        session.next_request(vec![(1, 0)]);
        session.handle_response(77, ErrorCode::None);
        session.next_request(vec![(1, 1)]);
        assert!(!session.is_kept());
        assert_eq!(
            session.next_request(vec![(1, 1)]),
            news(77, 0, &[(1, 1)], &[])
        );
    }

    #[test]
    fn a_lost_or_denied_session_is_started_again() {
        let mut session = Session::default();
        session.next_request(vec![(1, 0)]);
        assert!(session.handle_response(0, ErrorCode::None));
        assert_eq!(
            session.next_request(vec![(1, 0)]),
            news(0, 0, &[(1, 0)], &[])
        );
        session.handle_response(5, ErrorCode::None);
        session.next_request(vec![(1, 0)]);
        assert!(!session.handle_response(0, ErrorCode::FetchSessionIdNotFound));
        assert_eq!(
            session.next_request(vec![(1, 0)]),
            news(0, 0, &[(1, 0)], &[])
        );
        session.handle_response(6, ErrorCode::None);
        session.next_request(vec![(1, 0)]);
        assert!(!session.handle_response(0, ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(
            session.next_request(vec![(1, 0)]),
            news(6, 0, &[(1, 0)], &[])
        );
        assert!(
            session.handle_response(0, ErrorCode::InvalidFetchSessionEpoch),
            "this error for a full request is not retried"
        );
    }

    #[test]
    fn epochs_wrap_to_1_without_starting_a_session() {
        assert_eq!((next_epoch(0), next_epoch(i32::MAX)), (1, 1));
    }
}
