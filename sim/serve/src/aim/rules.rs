//! Rules that are aimed at requests: which request a rule hits, and how often.

use std::fmt;
use std::time::Duration;

use milena_types::ErrorCode;
use milena_wire::ApiKey;

/// The most rules. A new one takes the place of the oldest that is used up.
pub(super) const RULES_MAX: usize = 100;

/// What happens to a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Effect {
    /// It is answered with this error, and never reaches the broker.
    Fail(ErrorCode),
    /// The broker applies it. Its connection is reset instead of the reply.
    DropReply,
    /// It reaches the broker after this time, or when the rule is removed.
    Delay(Duration),
}

/// An effect, and the requests that it is for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Rule {
    pub effect: Effect,
    pub api: ApiKey,
    /// The `client.id`; `None`: any.
    pub client: Option<String>,
    /// How many requests it hits; `None`: all.
    pub times: Option<u64>,
}

/// A rule in the list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Entry {
    pub id: u64,
    pub rule: Rule,
    /// How many requests it has hit.
    pub hits: u64,
}

/// The rules, oldest first. Those that are used up stay, so that a test can see their hits.
#[derive(Default, Debug)]
pub(super) struct Rules {
    entries: Vec<Entry>,
    last_id: u64,
}

impl Rules {
    /// Adds a rule. `None` if [`RULES_MAX`] rules are in force.
    pub(super) fn add(&mut self, rule: Rule) -> Option<&Entry> {
        if self.entries.len() == RULES_MAX {
            let used_up = self.entries.iter().position(Entry::is_used_up)?;
            self.entries.remove(used_up);
        }

        self.last_id += 1;
        self.entries.push(Entry {
            id: self.last_id,
            rule,
            hits: 0,
        });
        self.entries.last()
    }

    /// The oldest rule that hits this request. The hit is counted.
    pub(super) fn hit(&mut self, api: ApiKey, client: &str) -> Option<&Entry> {
        let entry = self.entries.iter_mut().find(|entry| {
            let is_of_client = entry.rule.client.as_deref().is_none_or(|id| id == client);
            entry.rule.api == api && is_of_client && !entry.is_used_up()
        })?;
        entry.hits += 1;
        Some(entry)
    }

    pub(super) fn get(&self, id: u64) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.id == id)
    }

    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub(super) fn remove(&mut self, id: u64) {
        self.entries.retain(|entry| entry.id != id);
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }
}

impl Entry {
    fn is_used_up(&self) -> bool {
        self.rule.times == Some(self.hits)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let api = self.api;
        let mut requests = match self.times {
            None => format!("every {api}"),
            Some(1) => format!("the next {api}"),
            Some(times) => format!("the next {times} {api} requests"),
        };
        if let Some(client) = &self.client {
            requests += &format!(" of {client:?}");
        }

        match self.effect {
            Effect::Fail(error) => write!(f, "fail {requests} with {error}"),
            Effect::DropReply => write!(f, "apply {requests} and drop the reply"),
            Effect::Delay(by) => write!(f, "delay {requests} by {by:?}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(client: Option<&str>, times: Option<u64>) -> Rule {
        Rule {
            effect: Effect::DropReply,
            api: ApiKey::Produce,
            client: client.map(str::to_owned),
            times,
        }
    }

    #[test]
    fn the_oldest_rule_of_the_client_hits_until_it_is_used_up() {
        let mut rules = Rules::default();
        rules.add(rule(Some("shop"), Some(2)));
        rules.add(rule(None, None));

        let mut hit = |api, client| rules.hit(api, client).map(|entry| entry.id);
        assert_eq!(hit(ApiKey::Fetch, "shop"), None);
        assert_eq!(hit(ApiKey::Produce, "bank"), Some(2));
        assert_eq!(hit(ApiKey::Produce, "shop"), Some(1));
        assert_eq!(hit(ApiKey::Produce, "shop"), Some(1));
        assert_eq!(hit(ApiKey::Produce, "shop"), Some(2));
    }

    #[test]
    fn only_a_rule_that_is_used_up_makes_room() {
        let mut rules = Rules::default();
        for _ in 0..RULES_MAX {
            assert!(rules.add(rule(None, Some(1))).is_some());
        }
        assert_eq!(rules.add(rule(None, None)), None);

        rules.hit(ApiKey::Produce, "shop");
        assert!(rules.add(rule(None, None)).is_some());
        assert_eq!(rules.get(1), None);
    }
}
