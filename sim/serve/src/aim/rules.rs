//! Rules that are aimed at requests: which request a rule hits, and how often.

use std::fmt;
use std::time::Duration;

use milena_types::ErrorCode;
use milena_wire::ApiKey;

/// The most rules. A new one takes the place of the oldest that is used up.
pub(super) const RULES_MAX: usize = 100;

/// What happens to a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Effect {
    /// It is answered with this error, and never reaches the broker.
    Fail(ErrorCode),
    /// The broker applies it. Its connection is reset instead of the reply.
    DropReply,
    /// Its connection is reset before it reaches the broker.
    DropRequest,
    /// It reaches the broker after this time, or when the rule is removed.
    Delay(Duration),
}

/// An effect, and the requests that it is for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Rule {
    pub effect: Effect,
    /// For this and the next three, `None` means any.
    pub api: Option<ApiKey>,
    /// The `client.id`.
    pub client: Option<String>,
    pub topic: Option<String>,
    pub group: Option<String>,
    /// The chance that it hits a request which it matches.
    pub percent: u64,
    /// How many requests it hits; `None`: all.
    pub times: Option<u64>,
}

/// A request as rules see it.
pub(super) struct Candidate<'c> {
    pub api: ApiKey,
    pub client: &'c str,
    pub topics: Vec<String>,
    pub groups: Vec<String>,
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

    /// The oldest rule that hits this request. The hit is counted. `draw` gives a number below 100.
    pub(super) fn hit(&mut self, request: &Candidate, draw: impl Fn() -> u64) -> Option<&Entry> {
        let entry = self.entries.iter_mut().find(|entry| {
            entry.rule.matches(request) && !entry.is_used_up() && draw() < entry.rule.percent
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

impl Rule {
    /// A rule for all requests of `api`.
    pub(super) fn always(effect: Effect, api: Option<ApiKey>) -> Rule {
        Rule {
            effect,
            api,
            client: None,
            topic: None,
            group: None,
            percent: 100,
            times: None,
        }
    }

    fn matches(&self, request: &Candidate) -> bool {
        self.api.is_none_or(|api| api == request.api)
            && self.client.as_ref().is_none_or(|id| id == request.client)
            && self
                .topic
                .as_ref()
                .is_none_or(|name| request.topics.contains(name))
            && self
                .group
                .as_ref()
                .is_none_or(|id| request.groups.contains(id))
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rule {}: {}", self.id, self.rule)
    }
}

impl Entry {
    fn is_used_up(&self) -> bool {
        self.rule.times == Some(self.hits)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let api = self.api.map_or("request", |api| api.name());
        let mut requests = match self.times {
            None => format!("every {api}"),
            Some(1) => format!("the next {api}"),
            Some(times) => format!("the next {times} {api} requests"),
        };
        if let Some(client) = &self.client {
            requests += &format!(" of {client:?}");
        }
        if let Some(topic) = &self.topic {
            requests += &format!(" for topic {topic}");
        }
        if let Some(group) = &self.group {
            requests += &format!(" in group {group:?}");
        }
        if self.percent < 100 {
            requests += &format!(" (at a chance of {}%)", self.percent);
        }

        match self.effect {
            Effect::DropRequest => write!(f, "drop {requests}"),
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
            client: client.map(str::to_owned),
            times,
            ..Rule::always(Effect::DropReply, Some(ApiKey::Produce))
        }
    }

    fn request(api: ApiKey, client: &str) -> Candidate<'_> {
        Candidate {
            api,
            client,
            topics: vec!["orders".to_owned()],
            groups: vec!["billing".to_owned()],
        }
    }

    #[test]
    fn topic_group_and_chance_must_all_fit() {
        let hits = |topic: &str, group: &str, drawn| {
            let mut rules = Rules::default();
            rules.add(Rule {
                topic: Some(topic.to_owned()),
                group: Some(group.to_owned()),
                percent: 30,
                ..rule(None, None)
            });
            rules
                .hit(&request(ApiKey::Produce, "shop"), || drawn)
                .is_some()
        };
        assert!(hits("orders", "billing", 29));
        assert!(!hits("orders", "billing", 30));
        assert!(!hits("orders", "audit", 0));
        assert!(!hits("refunds", "billing", 0));
    }

    #[test]
    fn the_oldest_rule_of_the_client_hits_until_it_is_used_up() {
        let mut rules = Rules::default();
        rules.add(rule(Some("shop"), Some(2)));
        rules.add(rule(None, None));

        let mut hit = |api, client| {
            rules
                .hit(&request(api, client), || 99)
                .map(|entry| entry.id)
        };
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

        rules.hit(&request(ApiKey::Produce, "shop"), || 99);
        assert!(rules.add(rule(None, None)).is_some());
        assert_eq!(rules.get(1), None);
    }
}
