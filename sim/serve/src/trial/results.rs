//! The results of a run, and how they differ from those of the quiet run.

use std::collections::BTreeMap;
use std::fmt;

use milena_batch::Header;
use milena_records::parse_json;
use milena_text::json::Json;

use super::Promise;
use crate::judge::{counted, shortened, text_of};

/// The source of the results that are not in a topic.
pub(super) const QUERY: &str = "--query";

/// A record or a line, without what the user ignores.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Item {
    /// A topic, or [`QUERY`].
    pub source: String,
    pub key: Option<String>,
    value: String,
    headers: Vec<(String, String)>,
}

#[derive(Clone, Default, Debug)]
pub(super) struct Results {
    /// Those of a partition are in its order.
    pub items: Vec<Item>,
    /// How the user's check has failed.
    pub failed_check: Option<String>,
}

/// How results differ from the expected ones.
#[derive(Default, Debug)]
pub(super) struct Difference {
    pub missing: Vec<Item>,
    /// Those that are absent, but whose records have dead letters.
    pub excused: Vec<Item>,
    pub doubled: Vec<Item>,
    /// Those that the quiet run did not have at all.
    pub new: Vec<Item>,
    /// For each key that is out of order: an item, and the next one, which never follows it.
    pub reordered: Vec<[Item; 2]>,
    pub failed_check: Option<String>,
}

/// How a promise is broken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Breach {
    Missing,
    Doubled,
    New,
    Reordered,
    FailedCheck,
}

impl Item {
    pub fn of_record(
        topic: &str,
        [key, value]: [Option<&[u8]>; 2],
        all_headers: &[Header],
        ignored: &[String],
    ) -> Item {
        let is_kept = |name: &str| ignored.iter().all(|other| other != name);

        let mut headers = Vec::new();
        for header in all_headers {
            let name = text_of(Some(&header.key));
            if is_kept("@headers") && is_kept(&name) {
                headers.push((name, text_of(header.value.as_deref())));
            }
        }
        headers.sort();

        let key = key.filter(|_| is_kept("@key"));
        let value = value.filter(|_| is_kept("@value"));
        Item {
            source: topic.to_owned(),
            key: key.map(|key| comparable(Some(key), ignored)),
            value: comparable(value, ignored),
            headers,
        }
    }

    /// What comes before the first tab of a line is its key.
    pub fn of_line(line: &str, ignored: &[String]) -> Item {
        let (key, value) = match line.split_once('\t') {
            Some((key, value)) => (Some(key.to_owned()), value),
            None => (None, line),
        };
        Item {
            source: QUERY.to_owned(),
            key,
            value: comparable(Some(value.as_bytes()), ignored),
            headers: Vec::new(),
        }
    }

    /// The key and the headers, each with the name by which `--ignore` knows it.
    pub fn outer_fields(&self) -> Vec<(String, String)> {
        let mut fields = self.headers.clone();
        fields.extend(self.key.clone().map(|key| ("@key".to_owned(), key)));
        fields
    }

    /// The plain fields of a JSON value at any depth, or else the whole value.
    pub fn value_fields(&self) -> Vec<(String, String)> {
        let json = parse_json(self.value.as_bytes()).unwrap_or_else(|_| self.value.as_str().into());
        let mut fields = Vec::new();
        let mut unvisited = vec![("@value", &json)];
        while let Some((name, value)) = unvisited.pop() {
            match value {
                Json::Object(inner) => {
                    unvisited.extend(inner.iter().map(|(name, one)| (&**name, one)))
                }
                Json::Array(inner) => unvisited.extend(inner.iter().map(|one| (name, one))),
                Json::String(text) => fields.push((name.to_owned(), text.to_string())),
                plain => fields.push((name.to_owned(), plain.to_string())),
            }
        }
        fields
    }
}

/// JSON with sorted fields and without the `ignored` ones, or any other bytes as they are. Numbers
/// keep all their digits.
fn comparable(bytes: Option<&[u8]>, ignored: &[String]) -> String {
    match bytes.map(parse_json) {
        Some(Ok(mut json @ (Json::Object(_) | Json::Array(_)))) => {
            normalize(&mut json, ignored);
            json.to_string()
        }
        _ => text_of(bytes),
    }
}

fn normalize(json: &mut Json, ignored: &[String]) {
    match json {
        Json::Object(fields) => {
            fields.retain(|(name, _)| ignored.iter().all(|other| other != name));
            fields.sort_by(|(left, _), (right, _)| left.cmp(right));
            for (_, field) in fields {
                normalize(field, ignored);
            }
        }
        Json::Array(values) => {
            for value in values {
                normalize(value, ignored);
            }
        }
        _ => {}
    }
}

impl Results {
    /// `60 results in invoices`.
    pub fn summary(&self) -> String {
        let mut parts = Vec::new();
        for items in self
            .items
            .chunk_by(|left, right| left.source == right.source)
        {
            parts.push(format!(
                "{} in {}",
                counted(items.len(), "result"),
                items[0].source
            ));
        }
        if parts.is_empty() {
            return "--check passes".to_owned();
        }
        parts.join(", ")
    }

    pub fn compare(&self, expected: &Results) -> Difference {
        let mut difference = Difference {
            failed_check: self.failed_check.clone(),
            ..Difference::default()
        };

        let mut unmatched: BTreeMap<&Item, usize> = BTreeMap::new();
        for item in &expected.items {
            *unmatched.entry(item).or_default() += 1;
        }
        for item in &self.items {
            match unmatched.get_mut(item) {
                None => difference.new.push(item.clone()),
                Some(0) => difference.doubled.push(item.clone()),
                Some(count) => *count -= 1,
            }
        }
        for item in &expected.items {
            if let Some(count @ 1..) = unmatched.get_mut(item) {
                *count -= 1;
                difference.missing.push(item.clone());
            }
        }

        // A program that goes back and repeats its work keeps the order. So the expected items need
        // only be among the actual ones in their order, with anything in between.
        let mut actual = self.by_key();
        for (key, items) in expected.by_key() {
            let mut rest = actual.remove(&key).unwrap_or_default().into_iter();
            if let Some(index @ 1..) = items
                .iter()
                .position(|item| !rest.any(|next| next == *item))
            {
                difference
                    .reordered
                    .push([items[index - 1].clone(), items[index].clone()]);
            }
        }
        difference
    }

    /// Whether the query has printed all the lines that it has in `expected`, and there are some.
    pub fn has_all_lines_of(&self, expected: &Results) -> bool {
        let has_line = |items: &[Item]| items.iter().any(|item| item.source == QUERY);
        has_line(&expected.items) && !has_line(&self.compare(expected).missing)
    }

    /// The items of each source and key.
    pub fn by_key(&self) -> BTreeMap<(&str, &str), Vec<&Item>> {
        let mut by_key: BTreeMap<_, Vec<&Item>> = BTreeMap::new();
        for item in &self.items {
            if let Some(key) = &item.key {
                by_key
                    .entry((item.source.as_str(), key.as_str()))
                    .or_default()
                    .push(item);
            }
        }
        by_key
    }

    /// The JSON fields and headers that have other values in `other`.
    pub fn varying_fields(&self, other: &Results) -> Vec<String> {
        let theirs = other.values_by_field();
        let mut ours = self.values_by_field();
        ours.retain(|name, values| theirs.get(name) != Some(values));
        ours.into_keys().collect()
    }

    fn values_by_field(&self) -> BTreeMap<String, Vec<String>> {
        let mut by_field: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for item in &self.items {
            for (name, value) in [item.outer_fields(), item.value_fields()].concat() {
                by_field.entry(name).or_default().push(value);
            }
        }
        by_field.values_mut().for_each(|values| values.sort());
        by_field
    }
}

impl Difference {
    /// The worst way in which it breaks `promises`.
    pub fn breach(&self, promises: &[Promise]) -> Option<Breach> {
        let is_exact = promises.contains(&Promise::ExactlyOnce);
        if !self.missing.is_empty() {
            Some(Breach::Missing)
        } else if is_exact && !self.doubled.is_empty() {
            Some(Breach::Doubled)
        } else if is_exact && !self.new.is_empty() {
            Some(Breach::New)
        } else if promises.contains(&Promise::Order) && !self.reordered.is_empty() {
            Some(Breach::Reordered)
        } else {
            self.failed_check.as_ref().map(|_| Breach::FailedCheck)
        }
    }

    /// The items that show `breach`.
    pub fn items(&self, breach: Breach) -> Vec<&Item> {
        match breach {
            Breach::Missing => self.missing.iter().collect(),
            Breach::Doubled => self.doubled.iter().collect(),
            Breach::New => self.new.iter().collect(),
            Breach::Reordered => self.reordered.iter().map(|[earlier, _]| earlier).collect(),
            Breach::FailedCheck => Vec::new(),
        }
    }

    /// `breach` in words, with `example` or else its first item.
    pub fn describe(&self, breach: Breach, example: Option<&Item>) -> String {
        let items = self.items(breach);
        let Some(item) = example.or(items.first().copied()) else {
            return self.failed_check.clone().unwrap_or_default();
        };

        let source = &item.source;
        let pair = self.reordered.iter().find(|[earlier, _]| earlier == item);
        let mut text = match (breach, pair) {
            (Breach::Missing, _) => format!("{item} is missing from {source}"),
            (Breach::Doubled, _) => format!("{item} is duplicated in {source}"),
            (Breach::Reordered, Some([_, later])) => {
                format!("{item} is behind the later {later} in {source}")
            }
            _ => format!("{item} is new in {source}"),
        };
        if items.len() > 1 {
            text.push_str(&format!(", like {} more", items.len() - 1));
        }
        if let (Breach::Missing, Some(new)) = (breach, self.closest_new(item)) {
            text.push_str(&format!(", and {new} is new"));
        }
        text
    }

    /// The new result that has most likely taken the place of `missing`.
    fn closest_new(&self, missing: &Item) -> Option<&Item> {
        self.new.iter().max_by_key(|new| {
            let pairs = new.value.chars().zip(missing.value.chars());
            let common_prefix = pairs.take_while(|(left, right)| left == right).count();
            (
                new.source == missing.source,
                new.key == missing.key,
                common_prefix,
            )
        })
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&shortened(&self.value))?;
        match &self.key {
            Some(key) => write!(f, " with key {}", shortened(key)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lines with spaces between them, and `=` after a key.
    fn results(lines: &str, ignored: &[String]) -> Results {
        let items = lines
            .split(' ')
            .map(|line| Item::of_line(&line.replace('=', "\t"), ignored));
        Results {
            items: items.collect(),
            failed_check: None,
        }
    }

    #[test]
    fn each_promise_forbids_only_its_own_differences() {
        let expected = results("a=1 a=2 b=1 b=1", &[]);
        let cases = [
            ("b=1 a=2 a=1 b=1 a=2 c=1", Promise::AtLeastOnce, None),
            ("a=1 a=2 b=1", Promise::AtLeastOnce, Some(Breach::Missing)),
            ("b=1 a=2 a=1 b=1", Promise::ExactlyOnce, None),
            (
                "a=1 a=2 b=1 b=1 b=1",
                Promise::ExactlyOnce,
                Some(Breach::Doubled),
            ),
            (
                "a=1 a=2 b=1 b=1 c=1",
                Promise::ExactlyOnce,
                Some(Breach::New),
            ),
            ("b=1 a=2 a=1 a=2 b=1", Promise::Order, None),
            ("b=1 a=2 a=1 b=1", Promise::Order, Some(Breach::Reordered)),
        ];
        for (lines, promise, breach) in cases {
            assert_eq!(
                results(lines, &[]).compare(&expected).breach(&[promise]),
                breach,
                "{lines}"
            );
        }
    }

    #[test]
    fn a_missing_result_is_shown_beside_its_replacement() {
        for (expected, actual, ending) in [
            ("b|7", "a|7 b|9 c|7", "b|9 is new"),
            ("b=7", "a=7 b=9 c=7", "9 with key b is new"),
        ] {
            let difference = results(actual, &[]).compare(&results(expected, &[]));
            let text = difference.describe(Breach::Missing, None);
            assert!(text.ends_with(ending), "{text}");
        }
    }

    #[test]
    fn long_numbers_differ_in_their_last_digit() {
        let expected = results("[1234567890.123456789012]", &[]);
        let difference = results("[1234567890.123456789013]", &[]).compare(&expected);
        assert_eq!(difference.breach(&[]), Some(Breach::Missing));
    }

    #[test]
    fn the_fields_that_vary_are_those_to_ignore() {
        let first = r#"{"id":1,"steps":[{"at":5}]}"#;
        let second = r#"{"steps":[{"at":6}],"id":1}"#;

        let varying = results(first, &[]).varying_fields(&results(second, &[]));
        assert_eq!(varying, ["at"]);
        assert_eq!(
            results(first, &varying).items,
            results(second, &varying).items
        );
    }
}
