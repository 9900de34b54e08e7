//! Fetch sessions (KIP-227): the partitions that clients fetched before, so that requests and
//! responses contain only changes. There are at most `max.incremental.fetch.session.cache.slots`
//! sessions, which are evicted by Kafka's rules. A request takes the partitions out of its session
//! and puts them back with its response, so that no two requests use them at the same time.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_metrics::{Metric, Report};
use milena_probe::{always, buggify, sometimes};
use milena_runtime::{Runtime, Shared};
use milena_security::Principal;
use milena_types::{ErrorCode, Instant};
use milena_wire::TOPIC_IDS_SINCE;
use milena_wire::messages::fetch_request::FetchRequest;

use crate::fetch::session_partitions::SessionPartitions;

/// The `session_epoch` that starts a session.
const INITIAL_EPOCH: i32 = 0;
/// The `session_epoch` of a request without a session.
const FINAL_EPOCH: i32 = -1;
/// The `session_id` of a response that belongs to no session.
const NO_SESSION: i32 = 0;
/// How long a session is protected from eviction after its start and its last use.
const PROTECTED: Duration = Duration::from_secs(120);
/// How long a full cache refuses sessions after it has found none to evict. A client without a
/// session asks for one in every fetch, and each search visits all sessions under the lock.
const SEARCH_PAUSE: Duration = Duration::from_secs(1);
/// The most partitions in all sessions of consumers together. Each takes about 400 bytes and its
/// name, and one request can name a million.
const PARTITIONS_MAX: usize = 500_000;

const SESSIONS: Metric = Metric::gauge(
    "kafka_server_fetchsessioncache_numincrementalfetchsessions",
    "The fetch sessions of consumers and followers.",
);
const EVICTIONS: Metric = Metric::counter(
    "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
    "Fetch sessions that were ended to make room for others.",
);

/// What happens to the partitions of a request after its response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SessionUse {
    /// They are dropped.
    None,
    /// They start a session, by topic ids or names.
    Begin { by_id: bool },
    /// They belong to the session with this id and serial number.
    Continue { id: i32, serial: u64 },
}

/// The sessions of one broker.
pub(crate) struct FetchSessions {
    sessions: Shared<Sessions>,
    runtime: Runtime,
}

struct Sessions {
    slots: usize,
    kept: BTreeMap<i32, Session>,
    /// The number of partitions in sessions of consumers.
    consumer_partitions: usize,
    /// The number of sessions that were ever started. Ids can be used again.
    begun: u64,
    evicted: u64,
    /// The partitions of ended sessions. They are dropped outside the lock, as that can take long.
    ended: Vec<SessionPartitions>,
    /// When the last search for a slot failed, and the value of the session that wanted it.
    failed_search: Option<(Instant, Value)>,
}

struct Session {
    /// Tells this session from an earlier one with the same id.
    serial: u64,
    /// The epoch of the next request.
    epoch: i32,
    by_id: bool,
    is_follower: bool,
    /// The only principal that can use or end it; `None` without an authorizer.
    owner: Option<Principal>,
    began: Instant,
    used: Instant,
    size: usize,
    /// `None` while a request uses them. If that request is dropped they are lost, and the client
    /// starts a new session, as after every failed request.
    partitions: Option<SessionPartitions>,
}

/// Orders sessions for eviction: whether it is a follower's, then its size.
type Value = (bool, usize);

impl Session {
    fn value(&self) -> Value {
        (self.is_follower, self.size)
    }
}

impl FetchSessions {
    /// No sessions yet, and at most `slots`.
    pub(crate) fn new(runtime: &Runtime, slots: usize) -> FetchSessions {
        let sessions = Sessions {
            slots,
            kept: BTreeMap::new(),
            consumer_partitions: 0,
            begun: 0,
            evicted: 0,
            ended: Vec::new(),
            failed_search: None,
        };

        FetchSessions {
            sessions: runtime.shared(sessions),
            runtime: runtime.clone(),
        }
    }

    /// All partitions of `request`, including those in its session. Fails if the session is not
    /// valid.
    pub(crate) async fn open(
        &self,
        request: &FetchRequest,
        version: i16,
        owner: Option<&Principal>,
    ) -> Result<(SessionPartitions, SessionUse), ErrorCode> {
        let now = self.runtime.clock.now();

        // a session can be evicted at any time, and its client then sends all partitions again
        let forget = buggify!("fetch sessions: one is forgotten");
        let taken = self.with_sessions(|sessions| {
            // The session of another principal is treated as if it did not exist.
            if owner.is_some() && sessions.is_foreign(request.session_id, owner) {
                return without_session(request, version);
            }

            if forget {
                sessions.end(request.session_id);
            }
            sessions.take(request, version, now)
        });
        let (mut partitions, session_use) = taken
            .await
            .inspect_err(|_| sometimes!("a fetch named an unknown session"))?;

        update(&mut partitions, request, session_use);

        // As in Kafka, a request that empties its session is answered as if it had none.
        if partitions.len() == 0 && matches!(session_use, SessionUse::Continue { .. }) {
            self.close(session_use, std::mem::take(&mut partitions), false, owner)
                .await;
            update(&mut partitions, request, SessionUse::None);
            return Ok((partitions, SessionUse::None));
        }
        Ok((partitions, session_use))
    }

    /// Keeps `partitions` for the next request. Returns the session id for the response. After
    /// [`NO_SESSION`], the client must name all partitions next time.
    pub(crate) async fn close(
        &self,
        session_use: SessionUse,
        partitions: SessionPartitions,
        is_follower: bool,
        owner: Option<&Principal>,
    ) -> i32 {
        let now = self.runtime.clock.now();
        let random = || self.runtime.entropy.next_u64();
        self.with_sessions(|sessions| {
            let id = sessions.close(session_use, partitions, is_follower, now, &random);
            if let Some(owner) = owner
                && let Some(session) = sessions.kept.get_mut(&id)
            {
                session.owner.get_or_insert_with(|| owner.clone());
            }
            id
        })
        .await
    }

    /// Reports the use of both limits.
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let (used, slots, partitions, evicted) = self.sessions.with_now(|sessions| {
            let used = sessions.kept.len();
            (
                used,
                sessions.slots,
                sessions.consumer_partitions,
                sessions.evicted,
            )
        });
        report.add(&SESSIONS, &[], used);
        report.add(&EVICTIONS, &[], evicted);
        report.add_limit("max.incremental.fetch.session.cache.slots", used, slots);
        report.add_limit("fetch.session.partitions", partitions, PARTITIONS_MAX);
    }

    /// Locks the sessions. Every fetch does this, so `act` must be short, and the sessions that it
    /// ends are dropped after the lock is released.
    async fn with_sessions<R>(&self, act: impl FnOnce(&mut Sessions) -> R) -> R {
        let (result, _ended) = self
            .sessions
            .with(|sessions| (act(sessions), std::mem::take(&mut sessions.ended)))
            .await;
        result
    }
}

/// Applies the changes in `request` to the partitions of its session.
fn update(partitions: &mut SessionPartitions, request: &FetchRequest, session_use: SessionUse) {
    let forgotten = match session_use {
        SessionUse::Continue { .. } => request.forgotten_topics_data.as_slice(),
        SessionUse::None | SessionUse::Begin { .. } => &[],
    };
    partitions.update(&request.topics, forgotten);
}

/// The start of a request whose session does not exist.
fn without_session(
    request: &FetchRequest,
    version: i16,
) -> Result<(SessionPartitions, SessionUse), ErrorCode> {
    let session_use = match request.session_epoch {
        FINAL_EPOCH => SessionUse::None,
        INITIAL_EPOCH => SessionUse::Begin {
            by_id: version >= TOPIC_IDS_SINCE,
        },
        _ => return Err(ErrorCode::FetchSessionIdNotFound),
    };
    Ok((SessionPartitions::default(), session_use))
}

impl Sessions {
    /// Whether session `id` belongs to another principal. Its answers would name that principal's
    /// topics.
    fn is_foreign(&self, id: i32, owner: Option<&Principal>) -> bool {
        self.kept
            .get(&id)
            .is_some_and(|session| session.owner.as_ref() != owner)
    }

    /// The partitions in the session of `request`.
    fn take(
        &mut self,
        request: &FetchRequest,
        version: i16,
        now: Instant,
    ) -> Result<(SessionPartitions, SessionUse), ErrorCode> {
        let id = request.session_id;
        let epoch = request.session_epoch;
        let by_id = version >= TOPIC_IDS_SINCE;
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            // a request that names all partitions ends the previous session
            self.end(id);
            return without_session(request, version);
        }

        let session = self
            .kept
            .get_mut(&id)
            .ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.by_id != by_id {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }

        let partitions = session
            .partitions
            .take()
            .ok_or(ErrorCode::InvalidFetchSessionEpoch)?;
        session.epoch = epoch.checked_add(1).unwrap_or(1);
        session.used = now;

        let serial = session.serial;
        Ok((partitions, SessionUse::Continue { id, serial }))
    }

    fn close(
        &mut self,
        session_use: SessionUse,
        partitions: SessionPartitions,
        is_follower: bool,
        now: Instant,
        random: &dyn Fn() -> u64,
    ) -> i32 {
        match session_use {
            SessionUse::None => NO_SESSION,
            SessionUse::Continue { id, serial } => self.put_back(id, serial, partitions, now),
            SessionUse::Begin { by_id } => {
                self.begun += 1;
                let session = Session {
                    serial: self.begun,
                    epoch: 1,
                    by_id,
                    is_follower,
                    owner: None,
                    began: now,
                    used: now,
                    size: partitions.len(),
                    partitions: Some(partitions),
                };
                self.begin(session, now, random)
            }
        }
    }

    /// Returns `partitions` to their session. The result is its id, or [`NO_SESSION`] if it has
    /// ended.
    fn put_back(
        &mut self,
        id: i32,
        serial: u64,
        partitions: SessionPartitions,
        now: Instant,
    ) -> i32 {
        let Some(session) = self
            .kept
            .get_mut(&id)
            .filter(|session| session.serial == serial)
        else {
            // The session was evicted meanwhile.
            self.ended.push(partitions);
            return NO_SESSION;
        };

        always!(
            session.partitions.is_none(),
            "only one request has the partitions of a session"
        );

        let before = session.size;
        let after = partitions.len();
        let is_kept = partitions.is_worth_keeping();
        session.partitions = Some(partitions);
        session.size = after;

        let is_follower = session.is_follower;
        if !is_follower {
            self.consumer_partitions = self.consumer_partitions - before + after;
        }

        // The new partitions are counted already, so no room is needed beyond them.
        let consumer_grew = !is_follower && after > before;
        if !is_kept || (consumer_grew && !self.make_room_for(0, now)) {
            self.end(id);
        }

        // The session may also have been evicted to make room for its own partitions.
        if self.kept.contains_key(&id) {
            id
        } else {
            NO_SESSION
        }
    }

    /// Keeps `session` if there is room. The result is its new id, or [`NO_SESSION`].
    fn begin(&mut self, session: Session, now: Instant, random: &dyn Fn() -> u64) -> i32 {
        let is_kept = session
            .partitions
            .as_ref()
            .is_some_and(SessionPartitions::is_worth_keeping);
        let has_room = session.is_follower || self.make_room_for(session.size, now);
        if !is_kept || !has_room || !self.free_slot_for(&session, now) {
            self.ended.extend(session.partitions);
            return NO_SESSION;
        }

        let id = loop {
            // An id is a positive number of 31 bits.
            let id = (random() >> 33) as i32;
            if id != NO_SESSION && !self.kept.contains_key(&id) {
                break id;
            }
        };

        if !session.is_follower {
            self.consumer_partitions += session.size;
        }
        self.kept.insert(id, session);
        id
    }

    fn end(&mut self, id: i32) {
        let Some(ended) = self.kept.remove(&id) else {
            return;
        };

        if !ended.is_follower {
            always!(
                ended.size <= self.consumer_partitions,
                "the partitions of every session of a consumer are counted"
            );
            self.consumer_partitions -= ended.size;
        }
        self.ended.extend(ended.partitions);
    }

    /// Evicts unused sessions of consumers until `more` partitions fit. Returns whether they do.
    fn make_room_for(&mut self, more: usize, now: Instant) -> bool {
        while self.consumer_partitions + more > PARTITIONS_MAX {
            let consumers = self.kept.iter().filter(|(_, session)| !session.is_follower);
            let Some(id) = longest_unused(consumers, now) else {
                return false;
            };
            self.evicted += 1;
            self.end(id);
        }

        true
    }

    /// Frees a slot for `new` if there is none, and returns whether there is one now. It evicts a
    /// session that was unused for long, or else the smallest one if it is smaller than `new`: a
    /// follower evicts consumers, and every session evicts those that are not protected any more.
    fn free_slot_for(&mut self, new: &Session, now: Instant) -> bool {
        if self.kept.len() < self.slots {
            return true;
        }

        if let Some((failed_at, value)) = self.failed_search
            && now.since(failed_at) < SEARCH_PAUSE
            && new.value() <= value
        {
            return false;
        }

        let victim =
            longest_unused(self.kept.iter(), now).or_else(|| self.smallest_below(new, now));
        let Some(id) = victim else {
            self.failed_search = Some((now, new.value()));
            return false;
        };

        sometimes!("a fetch session made room for another");
        self.evicted += 1;
        self.end(id);
        true
    }

    /// The least valuable session that `new` may evict, if it is less valuable than `new`.
    fn smallest_below(&self, new: &Session, now: Instant) -> Option<i32> {
        let may_evict = |session: &Session| {
            now.since(session.began) > PROTECTED || (new.is_follower && !session.is_follower)
        };

        let (id, smallest) = self
            .kept
            .iter()
            .filter(|(_, session)| may_evict(session))
            .min_by_key(|(_, session)| session.value())?;
        (smallest.value() < new.value()).then_some(*id)
    }
}

/// The one of `sessions` that was unused for longest, unless it is still protected.
fn longest_unused<'a>(
    sessions: impl Iterator<Item = (&'a i32, &'a Session)>,
    now: Instant,
) -> Option<i32> {
    let (id, session) = sessions.min_by_key(|(_, session)| session.used)?;
    (now.since(session.used) > PROTECTED).then_some(*id)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use milena_rpc::FetchSession;
    use milena_types::Uuid;
    use milena_wire::Str;
    use milena_wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
    use milena_wire::messages::fetch_response::{FetchableTopicResponse, PartitionData};
    use proptest::prelude::*;

    use super::*;

    const VERSION: i16 = 17;

    fn sessions(slots: usize) -> Sessions {
        Sessions {
            slots,
            kept: BTreeMap::new(),
            consumer_partitions: 0,
            begun: 0,
            evicted: 0,
            ended: Vec::new(),
            failed_search: None,
        }
    }

    fn at(seconds: u64) -> Instant {
        Instant::default().after(Duration::from_secs(seconds))
    }

    fn request((id, epoch): (i32, i32), wanted: &[(i32, i64)], forgotten: &[i32]) -> FetchRequest {
        let partition = |(partition, from): &(i32, i64)| FetchPartition {
            partition: *partition,
            fetch_offset: *from,
            ..Default::default()
        };
        let partitions = wanted.iter().map(partition).collect();
        let topic = FetchTopic {
            topic_id: Uuid::ONE,
            partitions,
            ..Default::default()
        };
        let gone = ForgottenTopic {
            topic_id: Uuid::ONE,
            partitions: forgotten.to_vec(),
            ..Default::default()
        };

        FetchRequest {
            session_id: id,
            session_epoch: epoch,
            topics: vec![topic],
            forgotten_topics_data: vec![gone],
            ..Default::default()
        }
    }

    /// As [`FetchSessions::open`].
    fn open(
        sessions: &mut Sessions,
        request: &FetchRequest,
        version: i16,
        now: Instant,
    ) -> Result<(SessionPartitions, SessionUse), ErrorCode> {
        let (mut partitions, then) = sessions.take(request, version, now)?;
        update(&mut partitions, request, then);
        Ok((partitions, then))
    }

    /// Starts a session with so many partitions. Returns its id, or 0 if there is no room.
    fn begin(sessions: &mut Sessions, partitions: i32, is_follower: bool, now: Instant) -> i32 {
        let wanted: Vec<(i32, i64)> = (0..partitions).map(|partition| (partition, 0)).collect();
        let (partitions, then) =
            open(sessions, &request((0, 0), &wanted, &[]), VERSION, now).unwrap();
        let number = sessions.begun;
        sessions.close(then, partitions, is_follower, now, &|| (number + 1) << 33)
    }

    #[test]
    fn a_session_serves_one_request_at_a_time_and_in_order() {
        let mut sessions = sessions(10);
        let id = begin(&mut sessions, 2, false, at(0));
        let mut ask = |epoch, version| {
            open(
                &mut sessions,
                &request((id, epoch), &[], &[]),
                version,
                at(1),
            )
            .err()
        };
        assert_eq!(ask(2, VERSION), Some(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(ask(1, 12), Some(ErrorCode::FetchSessionTopicIdError));
        assert_eq!(ask(1, VERSION), None);
        assert_eq!(ask(1, VERSION), Some(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(
            ask(2, VERSION),
            Some(ErrorCode::InvalidFetchSessionEpoch),
            "a request uses it"
        );

        let unknown = open(
            &mut sessions,
            &request((id + 1, 1), &[], &[]),
            VERSION,
            at(1),
        )
        .err();
        assert_eq!(unknown, Some(ErrorCode::FetchSessionIdNotFound));
    }

    #[test]
    fn a_session_ends_when_it_is_empty_or_replaced() {
        let mut sessions = sessions(10);
        let id = begin(&mut sessions, 1, false, at(0));
        let (rest, then) =
            open(&mut sessions, &request((id, 1), &[], &[0]), VERSION, at(1)).unwrap();
        assert_eq!(rest.len(), 0);
        assert_eq!(sessions.close(then, rest, false, at(1), &|| 0), 0);
        assert_eq!(sessions.kept.len(), 0);

        let id = begin(&mut sessions, 1, false, at(0));
        let (all, then) = open(
            &mut sessions,
            &request((id, -1), &[(0, 0)], &[]),
            VERSION,
            at(1),
        )
        .unwrap();

        assert_eq!(
            (all.len(), then, sessions.kept.len()),
            (1, SessionUse::None, 0)
        );
        assert_eq!(sessions.consumer_partitions, 0);
    }

    #[test]
    fn followers_and_larger_sessions_evict_others_as_in_kafka() {
        let mut sessions = sessions(2);
        let small = begin(&mut sessions, 1, false, at(0));
        let large = begin(&mut sessions, 5, false, at(0));
        assert_eq!(
            begin(&mut sessions, 9, false, at(100)),
            0,
            "both are protected"
        );
        assert_ne!(begin(&mut sessions, 1, true, at(100)), 0);
        assert!(!sessions.kept.contains_key(&small) && sessions.kept.contains_key(&large));

        let (rest, then) = open(
            &mut sessions,
            &request((large, 1), &[], &[]),
            VERSION,
            at(110),
        )
        .unwrap();
        sessions.close(then, rest, false, at(110), &|| 0);
        assert_eq!(
            begin(&mut sessions, 5, false, at(130)),
            0,
            "it is not larger"
        );
        assert_ne!(begin(&mut sessions, 6, false, at(130)), 0);
        assert!(!sessions.kept.contains_key(&large));
        assert_ne!(
            begin(&mut sessions, 1, false, at(300)),
            0,
            "the others were unused for two minutes"
        );
    }

    #[test]
    fn the_sessions_of_consumers_have_a_memory_limit() {
        let mut sessions = sessions(10);
        assert_ne!(
            begin(&mut sessions, PARTITIONS_MAX as i32 - 1, false, at(0)),
            0
        );

        let id = begin(&mut sessions, 1, false, at(0));
        assert_eq!(begin(&mut sessions, 1, false, at(0)), 0);
        assert_ne!(
            begin(&mut sessions, 1, true, at(0)),
            0,
            "the limit does not apply to followers"
        );

        let (more, then) = open(
            &mut sessions,
            &request((id, 1), &[(7, 0)], &[]),
            VERSION,
            at(1),
        )
        .unwrap();
        assert_eq!(sessions.close(then, more, false, at(1), &|| 0), 0);
        assert_eq!(sessions.consumer_partitions, PARTITIONS_MAX - 1);
        assert_ne!(
            begin(&mut sessions, 5, false, at(200)),
            0,
            "the large one was evicted"
        );
        assert_eq!(sessions.consumer_partitions, 5);
    }

    #[test]
    fn invalid_topic_names_are_not_kept() {
        let mut sessions = sessions(10);
        let mut long = request((0, 0), &[(0, 0)], &[]);
        long.topics[0].topic = Str::copy_from(&"x".repeat(250));
        let (partitions, then) = open(&mut sessions, &long, 12, at(0)).unwrap();
        assert_eq!(
            sessions.close(then, partitions, false, at(0), &|| 1 << 33),
            0
        );
    }

    /// What happens to a request.
    #[derive(Clone, Copy, Debug)]
    enum Fate {
        IsLost,
        AnswerIsLost,
        SessionIsForgotten,
        IsAnswered,
    }

    fn fate() -> impl Strategy<Value = Fate> {
        prop_oneof![
            1 => Just(Fate::IsLost),
            1 => Just(Fate::AnswerIsLost),
            1 => Just(Fate::SessionIsForgotten),
            5 => Just(Fate::IsAnswered),
        ]
    }

    proptest! {
        /// Runs both sides of the protocol over a network that loses messages: every response is
        /// for the current partitions, and afterwards the client knows their current state.
        #[test]
        fn a_client_with_a_session_learns_the_same_as_one_without(
            steps in prop::collection::vec(
                (
                    prop::collection::btree_map(0..5i32, 0..3i64, 0..5),
                    prop::collection::vec(0..5usize, 0..3),
                    fate(),
                ),
                1..40,
            ),
        ) {
            let mut broker = sessions(3);
            let mut client = FetchSession::<i32, i64>::default();
            let mut marks = [0_i64; 5];
            let mut known = [-1_i64; 5];
            for (wanted, raised, fate) in steps {
                raised.into_iter().for_each(|partition| marks[partition] += 1);
                let wanted: Vec<(i32, i64)> = wanted.into_iter().collect();
                let news = client.next_request(wanted.clone());
                match fate {
                    Fate::IsLost => continue,
                    Fate::SessionIsForgotten => broker.kept.clear(),
                    Fate::AnswerIsLost | Fate::IsAnswered => {}
                }
                let request = request((news.id, news.epoch), &news.wanted, &news.forgotten);
                let (mut partitions, then) = match open(&mut broker, &request, VERSION, at(0)) {
                    Ok(opened) => opened,
                    Err(code) => {
                        prop_assert!(!news.is_whole() && !client.handle_response(0, code));
                        continue;
                    }
                };
                let mut params: Vec<_> = partitions
                    .iter()
                    .map(|entry| (entry.params.partition, entry.params.from.get()))
                    .collect();
                params.sort_unstable();
                prop_assert_eq!(params, wanted.clone());
                let answer = |partition: i32| PartitionData {
                    partition_index: partition,
                    high_watermark: marks[partition as usize],
                    ..Default::default()
                };
                let mut told = Vec::new();
                for entry in partitions.iter() {
                    let data = answer(entry.params.partition);
                    if entry.must_send(&data) {
                        told.push(data);
                    }
                }
                let topic = FetchableTopicResponse {
                    topic_id: Uuid::ONE,
                    partitions: told.clone(),
                    ..Default::default()
                };
                partitions.answered(&[topic]);
                let random = (broker.begun + 1) << 33;
                let id = broker.close(then, partitions, false, at(0), &|| random);
                if matches!(fate, Fate::AnswerIsLost) {
                    continue;
                }
                prop_assert!(client.handle_response(id, ErrorCode::None));
                for data in &told {
                    known[data.partition_index as usize] = data.high_watermark;
                }
                for (partition, _) in wanted {
                    let index = partition as usize;
                    prop_assert_eq!(known[index], marks[index], "partition {}", partition);
                }
            }
        }
    }
}
