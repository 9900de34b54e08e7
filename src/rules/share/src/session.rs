//! The share sessions of one broker (KIP-932): which partitions each member fetches, and the epoch
//! of its next request. Unlike fetch sessions they are never evicted, because a member loses its
//! records when its session ends. A session ends with its last request, or with the connection
//! that opened it.

use std::collections::{BTreeMap, BTreeSet};

use milena_machine::SharedLimit;
use milena_probe::{always, reachable, sometimes};
use milena_types::{ErrorCode, TopicIdPartition};
use milena_wire::Str;

/// The epoch of the request that opens a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of the request that closes a session.
pub const FINAL_EPOCH: i32 = -1;
/// The limit of partitions in all sessions together. One request can name a million.
pub const PARTITIONS_MAX: usize = 500_000;
/// The longest member id that Kafka accepts: a UUID with hyphens.
const MEMBER_ID_MAX: usize = 36;

/// The member that a session belongs to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SessionKey {
    /// Its group.
    pub group_id: Str,
    /// Its id in the group.
    pub member_id: Str,
}

/// Tells a session from earlier and later ones of the same member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Serial(u64);

/// What a ShareFetch changes in its session.
#[derive(Default, Debug)]
pub struct FetchChanges {
    /// Its sender, for whom a new session counts.
    pub user: Str,
    /// The partitions that it names.
    pub added: BTreeSet<TopicIdPartition>,
    /// The partitions that it does not want any more, even if it names them.
    pub forgotten: Vec<TopicIdPartition>,
    /// Whether it acknowledges records.
    pub has_acknowledgements: bool,
}

/// All sessions. `C` identifies a connection.
#[derive(Debug)]
pub struct Sessions<C> {
    slots: SharedLimit<Str>,
    sessions: BTreeMap<SessionKey, Session<C>>,
    by_connection: BTreeMap<C, BTreeSet<SessionKey>>,
    /// The number of partitions in all sessions.
    partitions: SharedLimit<Str>,
    /// The number of sessions that were ever opened.
    opened: u64,
}

#[derive(Debug)]
struct Session<C> {
    serial: Serial,
    user: Str,
    connection: C,
    next_epoch: i32,
    partitions: BTreeSet<TopicIdPartition>,
}

impl SessionKey {
    /// The key for the ids in a request. It does not refer to the memory of the request.
    pub fn new(group_id: Option<&str>, member_id: Option<&str>) -> Result<SessionKey, ErrorCode> {
        let group_id = group_id.unwrap_or_default();
        let member_id = member_id.unwrap_or_default();
        if group_id.is_empty() || member_id.is_empty() || member_id.len() > MEMBER_ID_MAX {
            return Err(ErrorCode::InvalidRequest);
        }

        Ok(SessionKey {
            group_id: Str::copy_from(group_id),
            member_id: Str::copy_from(member_id),
        })
    }
}

impl<C: Ord + Clone> Sessions<C> {
    /// No sessions yet, and a [`SharedLimit`] of `sessions_max`.
    pub fn new(sessions_max: usize) -> Sessions<C> {
        Sessions {
            slots: SharedLimit::new(sessions_max),
            sessions: BTreeMap::new(),
            by_connection: BTreeMap::new(),
            partitions: SharedLimit::new(PARTITIONS_MAX),
            opened: 0,
        }
    }

    /// Changes the limit of sessions. Those that are open stay.
    pub fn resize(&mut self, sessions_max: usize) {
        self.slots.set_limit(sessions_max);
    }

    /// Accepts a ShareFetch with `epoch`. After one with [`FINAL_EPOCH`], the caller applies the
    /// acknowledgements and calls [`Sessions::close`].
    pub fn fetch(
        &mut self,
        key: &SessionKey,
        epoch: i32,
        connection: C,
        changes: FetchChanges,
    ) -> Result<Serial, ErrorCode> {
        if epoch == INITIAL_EPOCH {
            return self.open(key, connection, changes);
        }

        let session = session_at(&mut self.sessions, key, epoch)?;
        if epoch == FINAL_EPOCH {
            return Ok(session.serial);
        }

        let room = self.partitions.room(&session.user);
        if changes.added.difference(&session.partitions).count() > room {
            return Err(ErrorCode::ShareSessionLimitReached);
        }

        self.partitions
            .release(&session.user, session.partitions.len());
        session.partitions.extend(changes.added);
        for partition in &changes.forgotten {
            session.partitions.remove(partition);
        }
        self.partitions
            .take(&session.user, session.partitions.len());

        session.next_epoch = epoch_after(epoch);
        Ok(session.serial)
    }

    /// Accepts a ShareAcknowledge with `epoch`. It cannot open a session. [`FINAL_EPOCH`] is
    /// treated as in [`Sessions::fetch`].
    pub fn acknowledge(&mut self, key: &SessionKey, epoch: i32) -> Result<Serial, ErrorCode> {
        if epoch == INITIAL_EPOCH {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }

        let session = session_at(&mut self.sessions, key, epoch)?;
        if epoch != FINAL_EPOCH {
            session.next_epoch = epoch_after(epoch);
        }
        Ok(session.serial)
    }

    /// Ends the session of `key`. Returns whether there was one.
    pub fn close(&mut self, key: &SessionKey) -> bool {
        let Some(session) = self.sessions.remove(key) else {
            return false;
        };
        self.slots.release(&session.user, 1);
        self.partitions
            .release(&session.user, session.partitions.len());

        if let Some(keys) = self.by_connection.get_mut(&session.connection) {
            keys.remove(key);
            if keys.is_empty() {
                self.by_connection.remove(&session.connection);
            }
        }

        always!(
            self.by_connection.len() <= self.sessions.len(),
            "a connection is listed only for its sessions"
        );
        true
    }

    /// The sessions that `connection` has opened. They must be closed when it ends.
    pub fn of_connection(&self, connection: &C) -> Vec<(SessionKey, Serial)> {
        let keys = self.by_connection.get(connection).into_iter().flatten();
        keys.map(|key| (key.clone(), self.sessions[key].serial))
            .collect()
    }

    /// The partitions of a session, in the order in which to read them. Each request begins with
    /// another one, so that a partition with many records cannot starve the rest.
    pub fn partitions(&self, key: &SessionKey) -> Vec<TopicIdPartition> {
        let Some(session) = self.sessions.get(key) else {
            return Vec::new();
        };

        // The epoch alone would not do: a member that sends a ShareAcknowledge after each fetch
        // would begin with every second partition only.
        let turn = milena_machine::mix_bits(session.next_epoch as u64 ^ (session.serial.0 << 32));
        let mut partitions: Vec<_> = session.partitions.iter().copied().collect();
        if let Some(first) = turn.checked_rem(partitions.len() as u64) {
            partitions.rotate_left(first as usize);
        }
        partitions
    }

    /// Whether this session has been neither closed nor replaced.
    pub fn is_open(&self, key: &SessionKey, serial: Serial) -> bool {
        let session = self.sessions.get(key);
        session.is_some_and(|session| session.serial == serial)
    }

    /// Whether a member of the group has a session.
    pub fn has_group(&self, group_id: &Str) -> bool {
        let first = SessionKey {
            group_id: group_id.clone(),
            member_id: Str::new(),
        };
        let next = self.sessions.range(first..).next();
        next.is_some_and(|(key, _)| key.group_id == *group_id)
    }

    /// The number of sessions, and their limit.
    pub fn slots_in_use(&self) -> (usize, usize) {
        (self.slots.total(), self.slots.limit())
    }

    /// The number of partitions in all sessions.
    pub fn partition_count(&self) -> usize {
        self.partitions.total()
    }

    /// A new session replaces the member's old one. As in Kafka, the member keeps its records.
    fn open(
        &mut self,
        key: &SessionKey,
        connection: C,
        changes: FetchChanges,
    ) -> Result<Serial, ErrorCode> {
        if changes.has_acknowledgements {
            return Err(ErrorCode::InvalidRequest);
        }

        // The limits come first: a request that is refused must leave the old session as it is.
        let old = self.sessions.get(key);
        let has_slot = old.is_some() || self.slots.room(&changes.user) > 0;
        let freed = old.map_or(0, |session| session.partitions.len());
        if !has_slot || changes.added.len() > freed + self.partitions.room(&changes.user) {
            reachable!("share sessions: the limit was reached");
            return Err(ErrorCode::ShareSessionLimitReached);
        }

        let is_replacement = self.close(key);
        sometimes!("share sessions: one replaced another", is_replacement);

        self.opened += 1;
        self.slots.take(&changes.user, 1);
        self.partitions.take(&changes.user, changes.added.len());
        let serial = Serial(self.opened);
        let keys = self.by_connection.entry(connection.clone()).or_default();
        keys.insert(key.clone());

        let session = Session {
            serial,
            user: changes.user,
            connection,
            next_epoch: epoch_after(INITIAL_EPOCH),
            partitions: changes.added,
        };
        self.sessions.insert(key.clone(), session);
        Ok(serial)
    }
}

/// The session of `key`, if it accepts a request with `epoch`.
fn session_at<'a, C>(
    sessions: &'a mut BTreeMap<SessionKey, Session<C>>,
    key: &SessionKey,
    epoch: i32,
) -> Result<&'a mut Session<C>, ErrorCode> {
    let session = sessions
        .get_mut(key)
        .ok_or(ErrorCode::ShareSessionNotFound)?;
    if epoch != FINAL_EPOCH && epoch != session.next_epoch {
        return Err(ErrorCode::InvalidShareSessionEpoch);
    }
    Ok(session)
}

/// After the highest epoch comes 1, because 0 would open a session.
fn epoch_after(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, TopicId};

    use super::*;

    fn key(group_id: &str, member_id: &str) -> SessionKey {
        SessionKey::new(Some(group_id), Some(member_id)).expect("the ids are valid")
    }

    fn partition(index: i32) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: TopicId::ZERO,
            partition: PartitionIndex(index),
        }
    }

    fn adding(indexes: impl IntoIterator<Item = i32>) -> FetchChanges {
        FetchChanges {
            added: indexes.into_iter().map(partition).collect(),
            ..Default::default()
        }
    }

    #[test]
    fn ids_must_be_present_and_member_ids_short() {
        let long = "m".repeat(37);
        for (group_id, member_id) in [
            (None, Some("m")),
            (Some(""), Some("m")),
            (Some("g"), None),
            (Some("g"), Some("")),
            (Some("g"), Some(long.as_str())),
        ] {
            let key = SessionKey::new(group_id, member_id);
            assert_eq!(key, Err(ErrorCode::InvalidRequest));
        }
    }

    #[test]
    fn fetches_and_acknowledgements_share_one_sequence_of_epochs() {
        let mut sessions = Sessions::new(10);
        let member = key("g", "m");
        let serial = sessions.fetch(&member, 0, 'a', adding([0])).unwrap();

        assert_eq!(sessions.acknowledge(&member, 1), Ok(serial));
        for wrong in [1, 3, -2] {
            let fetched = sessions.fetch(&member, wrong, 'a', adding([]));
            assert_eq!(fetched, Err(ErrorCode::InvalidShareSessionEpoch));
        }
        assert_eq!(sessions.fetch(&member, 2, 'a', adding([])), Ok(serial));
        assert_eq!(sessions.acknowledge(&member, FINAL_EPOCH), Ok(serial));
        assert_eq!(epoch_after(i32::MAX), 1);
    }

    #[test]
    fn only_a_fetch_without_acknowledgements_opens_a_session() {
        let mut sessions = Sessions::new(10);
        let member = key("g", "m");
        let acknowledging = FetchChanges {
            has_acknowledgements: true,
            ..adding([0])
        };

        let fetched = sessions.fetch(&member, 0, 'a', acknowledging);
        assert_eq!(fetched, Err(ErrorCode::InvalidRequest));
        let acknowledged = sessions.acknowledge(&member, 0);
        assert_eq!(acknowledged, Err(ErrorCode::InvalidShareSessionEpoch));

        for epoch in [1, FINAL_EPOCH] {
            let fetched = sessions.fetch(&member, epoch, 'a', adding([]));
            assert_eq!(fetched, Err(ErrorCode::ShareSessionNotFound));
            let acknowledged = sessions.acknowledge(&member, epoch);
            assert_eq!(acknowledged, Err(ErrorCode::ShareSessionNotFound));
        }
    }

    #[test]
    fn a_partition_that_is_named_and_forgotten_leaves_the_session() {
        let mut sessions = Sessions::new(10);
        let member = key("g", "m");
        sessions.fetch(&member, 0, 'a', adding([0, 1])).unwrap();

        let changes = FetchChanges {
            forgotten: vec![partition(1), partition(7)],
            ..adding([1, 2])
        };
        sessions.fetch(&member, 1, 'a', changes).unwrap();

        let partitions = BTreeSet::from_iter(sessions.partitions(&member));
        assert_eq!(partitions, adding([0, 2]).added);
        assert_eq!(sessions.partition_count(), 2);
    }

    #[test]
    fn each_partition_is_read_first_at_times() {
        let mut sessions = Sessions::new(10);
        let member = key("g", "m");
        sessions.fetch(&member, 0, 'a', adding(0..4)).unwrap();

        let mut firsts = BTreeSet::new();
        for epoch in (1..100).step_by(2) {
            sessions.acknowledge(&member, epoch).unwrap();
            sessions.fetch(&member, epoch + 1, 'a', adding([])).unwrap();
            firsts.insert(sessions.partitions(&member)[0]);
        }
        assert_eq!(firsts.len(), 4);
    }

    #[test]
    fn a_replaced_session_does_not_end_with_its_old_connection() {
        let mut sessions = Sessions::new(1);
        let member = key("g", "m");
        let old = sessions.fetch(&member, 0, 'a', adding([0])).unwrap();
        let new = sessions.fetch(&member, 0, 'b', adding([1])).unwrap();

        assert!(!sessions.is_open(&member, old));
        assert!(sessions.is_open(&member, new));
        assert_eq!(sessions.of_connection(&'a'), []);
        assert_eq!(sessions.of_connection(&'b'), [(member, new)]);
    }

    #[test]
    fn a_group_is_known_until_its_last_session_closes() {
        let mut sessions = Sessions::new(10);
        let members = [key("g", "a"), key("g", "b"), key("h", "a")];
        for member in &members {
            sessions.fetch(member, 0, 'a', adding([0])).unwrap();
        }

        assert!(sessions.close(&members[0]));
        assert!(sessions.has_group(&members[0].group_id));
        assert!(sessions.close(&members[1]));
        assert!(!sessions.has_group(&members[0].group_id));
        assert!(!sessions.close(&members[1]));
    }

    #[test]
    fn sessions_and_their_partitions_are_limited() {
        let limit_reached = Err(ErrorCode::ShareSessionLimitReached);
        let mut sessions = Sessions::new(2);
        let [large, small, third] = ["a", "b", "c"].map(|member_id| key("g", member_id));
        let most = adding(1..PARTITIONS_MAX as i32);
        sessions.fetch(&large, 0, 'a', most).unwrap();
        let serial = sessions.fetch(&small, 0, 'b', adding([0])).unwrap();

        assert_eq!(sessions.fetch(&third, 0, 'c', adding([])), limit_reached);
        assert_eq!(sessions.fetch(&small, 1, 'b', adding([1])), limit_reached);
        assert_eq!(sessions.fetch(&small, 0, 'b', adding(0..2)), limit_reached);
        assert_eq!(sessions.fetch(&small, 1, 'b', adding([0])), Ok(serial));
    }
}
