//! The budget for producer state. A broker has one entry for each producer in each replica, and an
//! application that opens a producer for each record would fill its memory.
//!
//! No entry is evicted, because its producer's next retry would be appended twice. Instead, while
//! the budget is used up, a client that has created its share of it gets no new entries.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use milena_types::Instant;

use crate::Principal;

/// The most clients that are counted. A further one replaces the smallest.
const OWNERS_MAX: usize = 1024;
/// The budget has a share for each client, and at least this many. Most entries may be of unknown
/// clients: those in followers, and those from before the start.
const SHARES_MIN: usize = 10;
/// Only this many bytes of a client id count.
const CLIENT_ID_BYTES_MAX: usize = 128;

/// A client that creates producers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ProducerOwner {
    /// Its user.
    pub principal: Principal,
    /// Its address; 0.0.0.0 for many.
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

/// Counts the entries that each client has recently created on a broker.
#[derive(Debug)]
pub struct ProducerBudget {
    entries_max: usize,
    owners: BTreeMap<ProducerOwner, Created>,
    period_start: Instant,
}

/// The entries of a client from the last two periods. The idle ones among older entries have expired.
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

impl ProducerBudget {
    /// A budget of `entries_max` entries.
    pub fn new(entries_max: usize, now: Instant) -> ProducerBudget {
        ProducerBudget {
            entries_max,
            owners: BTreeMap::new(),
            period_start: now,
        }
    }

    /// The size of the budget.
    pub fn entries_max(&self) -> usize {
        self.entries_max
    }

    /// Forgets the entries that were created more than one to two times `expiration` ago.
    pub fn expire(&mut self, now: Instant, expiration: Duration) {
        let period_end = self.period_start.after(expiration);
        if now < period_end {
            return;
        }

        let is_next_period = now < period_end.after(expiration);
        self.period_start = if is_next_period { period_end } else { now };
        self.owners.retain(|_, created| {
            created.previous = std::mem::take(&mut created.current);
            is_next_period && created.previous > 0
        });
    }

    /// Whether `owner` may create an entry while the broker has `held` of them.
    pub fn admits(&self, owner: &ProducerOwner, held: usize) -> bool {
        let created = self
            .owners
            .get(&self.account_of(owner))
            .copied()
            .unwrap_or_default();
        held < self.entries_max || created.total() < self.share()
    }

    /// Counts a new entry of `owner`.
    pub fn charge(&mut self, owner: ProducerOwner) {
        let owner = self.account_of(&owner);
        if self.owners.len() == OWNERS_MAX && !self.owners.contains_key(&owner) {
            let smallest = self
                .owners
                .iter()
                .min_by_key(|(_, created)| created.total());
            if let Some(smallest) = smallest.map(|(owner, _)| owner.clone()) {
                self.owners.remove(&smallest);
            }
        }
        self.owners.entry(owner).or_default().current += 1;
    }

    /// The clients that have used up their share, and the entries that each has created.
    pub fn over_share(&self) -> impl Iterator<Item = (&ProducerOwner, usize)> {
        let share = self.share();
        self.owners
            .iter()
            .map(|(owner, created)| (owner, created.total()))
            .filter(move |(_, entries)| *entries >= share)
    }

    /// When there is no room for more clients, those of one application count together. Otherwise
    /// short-lived processes, each with a new address, would never reach a share.
    fn account_of(&self, owner: &ProducerOwner) -> ProducerOwner {
        let mut account = owner.clone();
        if self.owners.len() == OWNERS_MAX && !self.owners.contains_key(owner) {
            account.host = Ipv4Addr::UNSPECIFIED.into();
        }
        account
    }

    fn share(&self) -> usize {
        self.entries_max.div_ceil(self.owners.len().max(SHARES_MIN))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);

    fn owner(host: u32, client_id: &str) -> ProducerOwner {
        let host = IpAddr::V4(host.into());
        ProducerOwner::new(&Principal::new("User", "ann"), host, client_id)
    }

    /// A budget of 100 that one client has used up.
    fn used_up() -> ProducerBudget {
        let mut budget = ProducerBudget::new(100, Instant(0));
        for held in 0..100 {
            let careless = owner(1, &format!("producer-{held}"));
            assert!(budget.admits(&careless, held));
            budget.charge(careless);
        }
        budget
    }

    #[test]
    fn numbered_client_ids_are_one_client() {
        for (id, expected) in [
            ("producer-17", "producer-*"),
            ("shop-fe3a-77", "shop-*"),
            ("service2", "service*"),
            ("rdkafka", "rdkafka"),
        ] {
            assert_eq!(owner(1, id).client_id, expected);
        }
    }

    #[test]
    fn only_a_client_over_its_share_is_refused_and_only_above_the_budget() {
        let budget = used_up();
        assert!(!budget.admits(&owner(1, "producer-100"), 100));
        assert!(budget.admits(&owner(1, "producer-100"), 99));
        assert!(budget.admits(&owner(1, "shop"), 100));
        assert!(budget.admits(&owner(2, "producer-1"), 100));
    }

    #[test]
    fn a_careless_application_on_many_hosts_is_stopped() {
        let mut budget = ProducerBudget::new(1000, Instant(0));
        let mut held = 0;
        for attempt in 0..5000 {
            let careless = owner(attempt % 200, "app");
            if budget.admits(&careless, held) {
                budget.charge(careless);
                held += 1;
            }
        }
        assert_eq!(held, 1000);
    }

    #[test]
    fn an_application_with_a_new_address_each_time_is_stopped() {
        let mut budget = ProducerBudget::new(3000, Instant(0));
        for host in 1..=3000 {
            budget.charge(owner(host, "app"));
        }
        assert!(!budget.admits(&owner(3001, "app"), 3000));
        assert!(budget.admits(&owner(3001, "shop"), 3000));
    }

    #[test]
    fn many_small_clients_do_not_hide_a_large_one() {
        let mut budget = used_up();
        for host in 2..2000 {
            budget.charge(owner(host, "shop"));
        }
        assert_eq!(budget.owners.len(), OWNERS_MAX);
        assert!(!budget.admits(&owner(1, "producer-0"), 100));
    }

    #[test]
    fn old_entries_stop_counting() {
        let mut budget = used_up();
        budget.expire(Instant(0).after(DAY), DAY);
        assert_eq!(budget.over_share().count(), 1);
        budget.expire(Instant(0).after(2 * DAY), DAY);
        assert_eq!(budget.over_share().count(), 0);
    }
}
