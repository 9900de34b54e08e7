//! The names in a text: records, partitions, groups, machines, ids and errors. A failure's message
//! and the events of a run use the same names, which is how one finds the other.

use std::collections::BTreeSet;

use super::read::partition_in;

/// Words that make a name of the number after them: `transaction 4`.
const NUMBERED: [&str; 10] = [
    "alteration",
    "epoch",
    "generation",
    "id",
    "key",
    "member",
    "offset",
    "producer",
    "transaction",
    "version",
];
/// Words after which a number is an offset in a message about one partition.
const BEFORE_OFFSET: [&str; 2] = ["at", "offset"];

/// What a text mentions.
#[derive(Default, Debug)]
pub(super) struct Mentions {
    /// `p0#3`, `t0-1`, `t0-1@5`, `g0`, `transaction 4`, `PRODUCER_FENCED`.
    pub names: BTreeSet<String>,
    /// Numbers that are no part of a name.
    pub numbers: BTreeSet<String>,
    /// Partitions with offsets, in the order of the text.
    pub places: Vec<(String, i64)>,
}

impl Mentions {
    pub fn of(text: &str) -> Mentions {
        let mut mentions = Mentions::default();
        let partition = partition_in(text);

        let mut before = "";
        for word in words(text) {
            match word.parse::<i64>() {
                Ok(number) => mentions.add_number(before, number, partition),
                Err(_) => mentions.add_word(word),
            }
            before = word;
        }
        mentions
    }

    fn add_number(&mut self, before: &str, number: i64, partition: Option<&str>) {
        match before {
            "node" => self.names.insert(format!("n{number}")),
            "group" => self.names.insert(format!("g{number}")),
            noun if NUMBERED.contains(&noun) => self.names.insert(format!("{noun} {number}")),
            _ => self.numbers.insert(number.to_string()),
        };

        if let Some(partition) = partition
            && BEFORE_OFFSET.contains(&before)
        {
            self.places.push((partition.to_owned(), number));
        }
    }

    fn add_word(&mut self, word: &str) {
        let (name, offset) = word.split_once('@').unwrap_or((word, ""));
        let is_time = name.starts_with(|c: char| c.is_ascii_digit()) && name.ends_with('s');
        if is_error(name) || (name.contains(|c: char| c.is_ascii_digit()) && !is_time) {
            self.names.insert(name.to_owned());
        }

        if partition_in(name) == Some(name)
            && let Ok(offset) = offset.parse()
        {
            self.names.insert(word.to_owned());
            self.places.push((name.to_owned(), offset));
        }
    }
}

/// The first of Kafka's errors in `text`.
pub(super) fn error_in(text: &str) -> Option<&str> {
    words(text).find(|word| is_error(word))
}

fn is_error(word: &str) -> bool {
    word.contains('_') && word.chars().all(|c| c.is_ascii_uppercase() || c == '_')
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"#@_-.".contains(c))
        .map(|word| word.trim_end_matches('.'))
        .filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_numbers_and_places_are_told_apart() {
        let mentions = Mentions::of(
            "p0#3 of transaction 4 is at t0-1@5 and at 9, below 12, says node 2 after 1.5s: \
             PRODUCER_FENCED.",
        );
        assert_eq!(
            Vec::from_iter(mentions.names),
            [
                "PRODUCER_FENCED",
                "n2",
                "p0#3",
                "t0-1",
                "t0-1@5",
                "transaction 4"
            ]
        );
        assert_eq!(Vec::from_iter(mentions.numbers), ["12", "9"]);
        assert_eq!(
            mentions.places,
            [("t0-1".to_owned(), 5), ("t0-1".to_owned(), 9)]
        );
    }
}
