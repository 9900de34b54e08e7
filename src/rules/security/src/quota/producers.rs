//! The budget for producer state. A broker has one entry for each producer in each replica, and an
//! application that opens a producer for each record would fill its memory.
//!
//! No entry is evicted, because its producer's next retry would be appended twice. Instead, while
//! the budget is used up, a user that has created its share gets new entries only at a *pace*: one
//! budget in each period of expiration. Other users notice nothing.
//!
//! The clients of such a user may run ahead of the pace by an *allowance*, so that a careless
//! application does not hold up the sound ones beside it. A client on an address that has created
//! its share gets half the allowance, and a client that has created its own share gets none. So new
//! addresses and client ids gain no more than one allowance.
//!
//! A producer that has had its turn gets the entries of its other partitions at once. They still
//! count against the pace, so the next producer waits for them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use milena_types::{Instant, ProducerEpoch, ProducerId, Sequence, TopicIdPartition};

use crate::Principal;

/// The most users, addresses or clients that are counted. A further one replaces the smallest.
const OWNERS_MAX: usize = 1024;
/// The budget has a share for each owner, and at least this many. Most entries may be of unknown
/// owners: those in followers, and those from before the start.
const SHARES_MIN: usize = 10;
/// Only this many bytes of a client id count.
const CLIENT_ID_BYTES_MAX: usize = 128;
/// However small the budget is, a user gets a new entry after this time.
const PACE_MAX: Duration = Duration::from_secs(1);
/// The allowance in entries is the largest share, but at least this.
const ALLOWANCE_MIN: usize = 10;
/// The most refused batches that are remembered.
const REFUSED_MAX: usize = 50_000;
/// The most entries by which producers that have had their turn may get ahead of their user's pace.
const FURTHER_ENTRIES_MAX: usize = 10_000;
/// The most producers whose turn is remembered.
const ADMITTED_MAX: usize = 10_000;
/// A producer that has not repeated a refused batch for this long has given it up.
const RETRY_WITHIN: Duration = Duration::from_secs(30);

/// A client that creates producers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ProducerOwner {
    /// Its user.
    pub principal: Principal,
    /// Its address.
    pub host: IpAddr,
    /// Its client id, with `*` for the part that numbers its producers.
    pub client_id: String,
}

impl ProducerOwner {
    /// Libraries give each producer its own client id, such as `producer-17` or one with a UUID. So
    /// the id counts only up to its first word with a digit.
    pub fn new(principal: &Principal, host: IpAddr, client_id: &str) -> ProducerOwner {
        let id = &client_id[..client_id.floor_char_boundary(CLIENT_ID_BYTES_MAX)];
        let client_id = match id.find(|c: char| c.is_ascii_digit()) {
            Some(digit) => format!("{}*", without_hex_word(&id[..digit])),
            None => id.to_owned(),
        };
        ProducerOwner {
            principal: principal.clone(),
            host,
            client_id,
        }
    }
}

/// Removes the last word of `text` if it may be the beginning of a hexadecimal number.
fn without_hex_word(text: &str) -> &str {
    let rest = text.trim_end_matches(|c: char| c.is_ascii_hexdigit());
    if rest.ends_with(char::is_alphabetic) {
        text
    } else {
        rest
    }
}

/// A batch of a producer that its partition does not know.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FirstBatch {
    /// The entry that it would create.
    pub entry: (ProducerId, TopicIdPartition),
    /// The epoch of its producer.
    pub epoch: ProducerEpoch,
    /// The sequence of its first record.
    pub sequence: Sequence,
}

/// Decides who may create entries on a broker.
#[derive(Debug)]
pub struct ProducerBudget {
    entries_max: usize,
    expiration: Duration,
    period_start: Instant,
    users: Counts<Principal>,
    hosts: Counts<(Principal, IpAddr)>,
    clients: Counts<ProducerOwner>,
    /// For each user that is slowed, when its pace has caught up with the entries that it got.
    paid_at: BTreeMap<Principal, Instant>,
    /// The producers of slowed users that have had a turn, and when they last got an entry.
    admitted: BTreeMap<ProducerId, Instant>,
    /// The earliest refused batch of each entry, and when it was refused last.
    refused: BTreeMap<(ProducerId, TopicIdPartition), (FirstBatch, Instant)>,
    /// Until then, producers may repeat batches for which `refused` had no room.
    incomplete_until: Instant,
}

impl ProducerBudget {
    /// A budget of `entries_max` entries.
    pub fn new(entries_max: usize, now: Instant) -> ProducerBudget {
        ProducerBudget {
            entries_max,
            expiration: Duration::MAX,
            period_start: now,
            users: Counts(BTreeMap::new()),
            hosts: Counts(BTreeMap::new()),
            clients: Counts(BTreeMap::new()),
            paid_at: BTreeMap::new(),
            admitted: BTreeMap::new(),
            refused: BTreeMap::new(),
            incomplete_until: now,
        }
    }

    /// The size of the budget.
    pub fn entries_max(&self) -> usize {
        self.entries_max
    }

    /// Changes the size of the budget.
    pub fn resize(&mut self, entries_max: usize) {
        self.entries_max = entries_max;
    }

    /// Forgets the entries that were created more than one to two times `expiration` ago.
    pub fn expire(&mut self, now: Instant, expiration: Duration) {
        self.expiration = expiration;
        let period_end = self.period_start.after(expiration);
        if now < period_end {
            return;
        }

        let is_next_period = now < period_end.after(expiration);
        self.period_start = if is_next_period { period_end } else { now };
        self.users.end_period(is_next_period);
        self.hosts.end_period(is_next_period);
        self.clients.end_period(is_next_period);

        self.paid_at.retain(|_, paid_at| *paid_at > now);
        self.refused
            .retain(|_, (_, refused_at)| now.since(*refused_at) < RETRY_WITHIN);
    }

    /// Whether `batch` may create its entry while the broker has `held` of them. If not, its
    /// producer must send it again.
    pub fn admit(
        &mut self,
        owner: &ProducerOwner,
        batch: FirstBatch,
        held: usize,
        now: Instant,
    ) -> bool {
        // A producer without state may start with any sequence. If its second batch overtook the
        // first, the retry of the first would be out of order, which is a fatal error.
        if let Some((first, refused_at)) = self.refused.get(&batch.entry) {
            let overtakes = batch.epoch == first.epoch && batch.sequence > first.sequence;
            if overtakes && now.since(*refused_at) < RETRY_WITHIN {
                return false;
            }
        }

        let is_slowed = held >= self.entries_max && self.is_cause(&owner.principal);
        let may_overtake = now < self.incomplete_until && batch.sequence != Sequence(0);
        if !is_slowed || (!may_overtake && self.take_turn(owner, batch.entry.0, now)) {
            self.refused.remove(&batch.entry);
            return true;
        }

        if self.refused.len() == REFUSED_MAX && !self.refused.contains_key(&batch.entry) {
            self.forget_older_refusals();
        }
        self.refused.insert(batch.entry, (batch, now));
        false
    }

    /// Forgets the older half of the refused batches.
    fn forget_older_refusals(&mut self) {
        let mut times: Vec<Instant> = self.refused.values().map(|(_, at)| *at).collect();
        times.sort_unstable();
        let median = times[times.len() / 2];

        self.refused.retain(|_, (_, at)| *at > median);
        self.incomplete_until = median.after(RETRY_WITHIN);
    }

    /// Counts a new entry of `owner`.
    pub fn charge(&mut self, owner: ProducerOwner) {
        self.users.charge(owner.principal.clone());
        self.hosts.charge((owner.principal.clone(), owner.host));
        self.clients.charge(owner);
    }

    /// The clients that have used up their share, and the entries that each has created. An address
    /// or a user that has done so with many small clients has the client id `*`, and such a user has
    /// the address 0.0.0.0.
    pub fn over_share(&self) -> Vec<(ProducerOwner, usize)> {
        let any_client = |user, host| ProducerOwner::new(user, host, "*");
        let mut owners = Vec::new();
        for (client, entries) in self.clients.over_share(self.entries_max) {
            owners.push((client.clone(), entries));
        }
        for ((user, host), entries) in self.hosts.over_share(self.entries_max) {
            if !owners
                .iter()
                .any(|(named, _)| named.principal == *user && named.host == *host)
            {
                owners.push((any_client(user, *host), entries));
            }
        }
        for (user, entries) in self.users.over_share(self.entries_max) {
            if !owners.iter().any(|(named, _)| named.principal == *user) {
                owners.push((any_client(user, IpAddr::from([0_u8; 4])), entries));
            }
        }

        owners.retain(|(owner, _)| self.is_cause(&owner.principal));
        owners
    }

    /// Whether `user` has created its share, and no other user more than twice as much.
    fn is_cause(&self, user: &Principal) -> bool {
        let twice = 2 * self.users.of(user);
        self.users.has_share(user, self.entries_max)
            && self.users.0.values().all(|other| other.total() <= twice)
    }

    /// Takes one entry from the pace of a user, unless `owner` would be too far ahead of it.
    fn take_turn(&mut self, owner: &ProducerOwner, producer: ProducerId, now: Instant) -> bool {
        let full = (self.entries_max / SHARES_MIN).max(ALLOWANCE_MIN);
        let host = (owner.principal.clone(), owner.host);
        let allowance = if !self.hosts.has_share(&host, self.entries_max) {
            full
        } else if !self.clients.has_share(owner, self.entries_max) {
            full / 2
        } else {
            0
        };

        let pace = (self.expiration / self.entries_max as u32).min(PACE_MAX);
        let paid_at = self.paid_at.entry(owner.principal.clone()).or_insert(now);
        let is_recent = |admitted_at: &Instant| now.since(*admitted_at) < RETRY_WITHIN;
        let has_had_turn = self.admitted.get(&producer).is_some_and(is_recent);
        let ahead_max = if has_had_turn {
            allowance + FURTHER_ENTRIES_MAX
        } else {
            allowance
        };
        if *paid_at > now.after(pace * ahead_max as u32) {
            return false;
        }
        *paid_at = now.max(*paid_at).after(pace);

        // Ids are given out in ascending order, so the first one is probably the oldest.
        self.admitted.insert(producer, now);
        if self.admitted.len() > ADMITTED_MAX {
            self.admitted.pop_first();
        }
        true
    }
}

/// The entries that the largest owners of one kind have recently created.
#[derive(Debug)]
struct Counts<Owner>(BTreeMap<Owner, Created>);

/// The entries of an owner from the last two periods. The idle ones among older entries have expired.
#[derive(Clone, Copy, Default, Debug)]
struct Created {
    current: usize,
    previous: usize,
}

impl Created {
    fn total(self) -> usize {
        self.current + self.previous
    }
}

impl<Owner: Ord + Clone> Counts<Owner> {
    fn of(&self, owner: &Owner) -> usize {
        self.0.get(owner).map_or(0, |created| created.total())
    }

    fn has_share(&self, owner: &Owner, entries_max: usize) -> bool {
        self.of(owner) >= entries_max.div_ceil(self.0.len().max(SHARES_MIN))
    }

    fn over_share(&self, entries_max: usize) -> impl Iterator<Item = (&Owner, usize)> {
        let all = self
            .0
            .iter()
            .map(|(owner, created)| (owner, created.total()));
        all.filter(move |(owner, _)| self.has_share(owner, entries_max))
    }

    fn charge(&mut self, owner: Owner) {
        if self.0.len() == OWNERS_MAX && !self.0.contains_key(&owner) {
            let smallest = self.0.iter().min_by_key(|(_, created)| created.total());
            if let Some(smallest) = smallest.map(|(owner, _)| owner.clone()) {
                self.0.remove(&smallest);
            }
        }
        self.0.entry(owner).or_default().current += 1;
    }

    fn end_period(&mut self, is_next_period: bool) {
        self.0.retain(|_, created| {
            created.previous = std::mem::take(&mut created.current);
            is_next_period && created.previous > 0
        });
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, TopicId};

    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);

    fn owner(user: &str, host: u32, client_id: &str) -> ProducerOwner {
        ProducerOwner::new(
            &Principal::new("User", user),
            IpAddr::V4(host.into()),
            client_id,
        )
    }

    /// A broker with a budget of 2,000.
    struct Broker {
        budget: ProducerBudget,
        held: usize,
        now: Instant,
    }

    impl Broker {
        /// After 3,000 producers, whose clients `careless` names.
        fn flooded(careless: impl Fn(u32) -> ProducerOwner) -> Broker {
            let mut broker = Broker {
                budget: ProducerBudget::new(2000, Instant(0)),
                held: 0,
                now: Instant(0),
            };
            for number in 0..3000 {
                broker.send(careless(number), number.into(), 0);
            }
            broker
        }

        fn send(&mut self, owner: ProducerOwner, producer: i64, sequence: i32) -> bool {
            self.send_to(0, owner, producer, sequence)
        }

        fn send_to(
            &mut self,
            index: i32,
            owner: ProducerOwner,
            producer: i64,
            sequence: i32,
        ) -> bool {
            let partition = TopicIdPartition {
                topic_id: TopicId::ONE,
                partition: PartitionIndex(index),
            };
            let batch = FirstBatch {
                entry: (ProducerId(producer), partition),
                epoch: ProducerEpoch(0),
                sequence: Sequence(sequence),
            };

            self.budget.expire(self.now, DAY);
            let is_admitted = self.budget.admit(&owner, batch, self.held, self.now);
            if is_admitted {
                self.budget.charge(owner);
                self.held += 1;
            }
            is_admitted
        }
    }

    /// A client id without digits.
    fn word(number: u32) -> String {
        number
            .to_string()
            .bytes()
            .map(|digit| char::from(digit - b'0' + b'g'))
            .collect()
    }

    #[test]
    fn numbered_client_ids_are_one_client() {
        for (id, expected) in [
            ("producer-17", "producer-*"),
            ("shop-fe3a-77", "shop-*"),
            ("service2", "service*"),
            ("rdkafka", "rdkafka"),
        ] {
            assert_eq!(owner("ann", 1, id).client_id, expected);
        }
    }

    #[test]
    fn a_careless_client_does_not_hold_up_others_on_its_address() {
        let mut broker = Broker::flooded(|_| owner("ann", 1, "app"));
        assert_eq!(broker.held, 2001);
        assert!((5000..5100).all(|id| broker.send(owner("ann", 1, "shop"), id, 0)));
    }

    #[test]
    fn a_producer_that_has_had_its_turn_cannot_create_entries_without_end() {
        let shop = || owner("ann", 2, "shop");
        let mut broker = Broker::flooded(|_| owner("ann", 1, "app"));
        assert!(!(0..20_000).all(|index| broker.send_to(index, shop(), 5000, 0)));
    }

    #[test]
    fn one_producer_gets_all_its_partitions_and_the_next_one_waits_for_them() {
        let shop = || owner("ann", 2, "shop");
        let mut broker = Broker::flooded(|_| owner("ann", 1, "app"));
        assert!((0..500).all(|index| broker.send_to(index, shop(), 5000, 0)));
        assert!(!broker.send(shop(), 5001, 0));
    }

    #[test]
    fn random_client_ids_do_not_hold_up_other_addresses() {
        let mut broker = Broker::flooded(|number| owner("ann", 1, &word(number)));
        assert_eq!(broker.budget.over_share(), [(owner("ann", 1, "*"), 2101)]);
        assert!((5000..5100).all(|id| broker.send(owner("ann", 2, "shop"), id, 0)));
    }

    #[test]
    fn random_addresses_do_not_hold_up_other_users() {
        let mut broker = Broker::flooded(|number| owner("ann", number, &word(number)));
        assert_eq!(broker.budget.over_share(), [(owner("ann", 0, "*"), 2201)]);
        assert!((5000..6000).all(|id| broker.send(owner("bob", 1, "shop"), id, 0)));
    }

    #[test]
    fn a_refused_batch_gets_its_turn_before_the_next_one_of_its_producer() {
        let careless = || owner("ann", 1, "app");
        let mut broker = Broker::flooded(|_| careless());
        assert!(!broker.send(careless(), 5000, 0));

        broker.now = broker.now.after(PACE_MAX);
        assert!(!broker.send(careless(), 5000, 1));
        assert!(broker.send(careless(), 5000, 0));
        assert!(!broker.send(careless(), 5001, 0));

        broker.now = broker.now.after(RETRY_WITHIN);
        assert!(broker.send(careless(), 5001, 1), "the first was given up");
    }

    #[test]
    fn a_flood_of_refusals_lets_no_batch_overtake() {
        let careless = || owner("ann", 1, "app");
        let mut broker = Broker::flooded(|_| careless());
        for producer in 5000..=5000 + REFUSED_MAX as i64 {
            assert!(!broker.send(careless(), producer, 0));
        }

        broker.now = broker.now.after(PACE_MAX);
        assert!(!broker.send(careless(), 5000, 1));
        assert!(broker.send(careless(), 5000, 0));
    }

    #[test]
    fn old_entries_stop_counting() {
        let mut budget = Broker::flooded(|_| owner("ann", 1, "app")).budget;
        budget.expire(Instant(0).after(DAY), DAY);
        assert_eq!(budget.over_share().len(), 1);
        budget.expire(Instant(0).after(2 * DAY), DAY);
        assert_eq!(budget.over_share(), []);
    }
}
