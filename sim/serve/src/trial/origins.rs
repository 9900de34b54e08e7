//! Traces a result to the input that it came from.
//!
//! Most results repeat something that only one input has, such as an id. The quiet run shows which
//! field that is: a *link* is a column of the results whose words identify many different inputs in
//! one column of theirs. A single equal word means nothing, since the amount of one order can be the
//! id of another.
//!
//! An origin says where to strike, and whose history explains a result. Whether the result is lost
//! is decided by comparing runs.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::results::{Item, QUERY};

/// A link must identify at least this many inputs, unless there are fewer.
const LINKED_MIN: usize = 3;

/// Where a word stands.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Column {
    source: String,
    field: String,
    /// The number of the word in its field.
    position: usize,
}

/// An origin is an index into `inputs`.
#[derive(Default)]
pub(super) struct Origins {
    pub inputs: Vec<Item>,
    /// For each word and column of the inputs, the input that has it there; `None` if several do.
    owners: HashMap<String, BTreeMap<Column, Option<usize>>>,
    /// How many inputs each column of the results identifies in a column of the inputs.
    links: BTreeMap<(Column, Column), usize>,
    /// The origins of the quiet run's results.
    known: BTreeMap<Item, usize>,
}

impl Origins {
    /// The `results` of a partition must be in its order.
    pub fn learn(inputs: Vec<Item>, results: &[&Item]) -> Origins {
        let mut origins = Origins::default();
        for (index, input) in inputs.iter().enumerate() {
            for (column, word) in words(input) {
                let columns = origins.owners.entry(word).or_default();
                let owner = columns.entry(column).or_insert(Some(index));

                // The first of several equal inputs stands for all.
                owner.take_if(|first| inputs[*first] != *input);
            }
        }
        origins.inputs = inputs;

        for of_source in results.chunk_by(|left, right| left.source == right.source) {
            origins.learn_links(of_source);

            let before = origins.known.len();
            for &result in of_source {
                if let Some(origin) = origins.of(result) {
                    origins.known.insert(result.clone(), origin);
                }
            }
            if origins.known.len() == before && of_source[0].source != QUERY {
                origins.pair_by_key(of_source);
            }
        }
        origins
    }

    /// The origin of a result. `None` if the best links disagree, as for a join of two inputs.
    pub fn of(&self, result: &Item) -> Option<usize> {
        if let Some(origin) = self.known.get(result) {
            return Some(*origin);
        }

        let mut by_strength: BTreeMap<usize, BTreeSet<usize>> = BTreeMap::new();
        for (link, origin) in self.matches(result) {
            if let Some(strength) = self.links.get(&link) {
                by_strength.entry(*strength).or_default().insert(origin);
            }
        }
        let (_, best) = by_strength.pop_last()?;
        best.first().copied().filter(|_| best.len() == 1)
    }

    /// The inputs that nothing in the quiet run was traced to, and that none of `letters` names.
    pub fn without_result(&self, letters: &[&Item]) -> Vec<usize> {
        let used: BTreeSet<&Item> = self
            .known
            .values()
            .map(|origin| &self.inputs[*origin])
            .collect();
        let mut origins = Vec::from_iter(0..self.inputs.len());
        origins.retain(|origin| !used.contains(&self.inputs[*origin]));
        for letter in letters.iter().filter(|letter| self.of(letter).is_none()) {
            let letter = Letter::of(letter);
            origins.retain(|origin| !self.names(&letter, *origin));
        }
        origins
    }

    /// Whether `letter` holds `result`, or its input, or the id of that input.
    pub fn is_dead_letter(&self, letter: &Item, result: &Item) -> bool {
        let letter = Letter::of(letter);
        letter.holds(result)
            || self
                .of(result)
                .is_some_and(|origin| self.names(&letter, origin))
    }

    fn names(&self, letter: &Letter, origin: usize) -> bool {
        let input = &self.inputs[origin];
        let has_id = words(input).iter().any(|(column, word)| {
            let is_linked = self.links.keys().any(|(_, of_input)| of_input == column);
            is_linked && letter.0.contains(word) && self.owners[word][column] == Some(origin)
        });

        // A letter with the whole of another record may have this one's id as its amount.
        letter.holds(input) || (has_id && !self.inputs.iter().any(|other| letter.holds(other)))
    }

    /// Each pair of columns in which `result` shares a word with just one input, and that input.
    fn matches(&self, result: &Item) -> Vec<((Column, Column), usize)> {
        let mut matches = Vec::new();
        for (column, word) in words(result) {
            for (of_input, owner) in self.owners.get(&word).into_iter().flatten() {
                matches.extend(owner.map(|origin| ((column.clone(), of_input.clone()), origin)));
            }
        }
        matches
    }

    fn learn_links(&mut self, results: &[&Item]) {
        let mut candidates: BTreeMap<(Column, Column), Vec<usize>> = BTreeMap::new();
        for result in results {
            for (link, origin) in self.matches(result) {
                candidates.entry(link).or_default().push(origin);
            }
        }

        for ((column, of_input), origins) in candidates {
            let inputs = self
                .inputs
                .iter()
                .filter(|input| input.source == of_input.source)
                .count();
            let possible = inputs.min(results.len());
            let identified = BTreeSet::from_iter(&origins).len();

            // Counts and sums also equal some ids by chance, but only the small ones.
            let needed_thirds = if origins.len() == results.len() { 1 } else { 2 };
            if identified >= LINKED_MIN.min(inputs) && 3 * identified > needed_thirds * possible {
                self.links.insert((column, of_input), identified);
            }
        }
    }

    /// Pairs results such as running totals with the inputs of their key, if they are as many.
    fn pair_by_key(&mut self, results: &[&Item]) {
        let mut by_key: BTreeMap<_, (Vec<Item>, Vec<usize>)> = BTreeMap::new();
        for &result in results {
            by_key
                .entry(&result.key)
                .or_default()
                .0
                .push(result.clone());
        }
        for (index, input) in self.inputs.iter().enumerate() {
            by_key.entry(&input.key).or_default().1.push(index);
        }

        let are_distinct = BTreeSet::from_iter(results).len() == results.len();
        let are_paired = by_key
            .iter()
            .all(|(key, (results, origins))| key.is_some() && results.len() == origins.len());
        if are_distinct && are_paired {
            for (results, origins) in by_key.into_values() {
                self.known.extend(results.into_iter().zip(origins));
            }
        }
    }
}

/// The words of a possible dead letter.
struct Letter(BTreeSet<String>);

impl Letter {
    fn of(item: &Item) -> Letter {
        Letter(words(item).into_iter().map(|(_, word)| word).collect())
    }

    /// Whether it has all words of the value of `item`.
    fn holds(&self, item: &Item) -> bool {
        let words = split(item, item.value_fields());
        !words.is_empty() && words.iter().all(|(_, word)| self.0.contains(word))
    }
}

/// All words of an item. Those of its value also count together, for inputs that no single field
/// identifies.
fn words(item: &Item) -> Vec<(Column, String)> {
    let mut words = split(item, item.value_fields());
    let mut together: Vec<&str> = words.iter().map(|(_, word)| word.as_str()).collect();
    together.sort_unstable();
    let together = together.join(" ");

    let whole = Column {
        source: item.source.clone(),
        field: String::new(),
        position: 0,
    };
    words.push((whole, together));
    words.extend(split(item, item.outer_fields()));
    words
}

/// The runs of letters and digits in `fields`. `INV007` also gives `7`.
fn split(item: &Item, fields: Vec<(String, String)>) -> Vec<(Column, String)> {
    let mut words = Vec::new();
    for (field, text) in fields {
        // The tabs of a line are escaped.
        let text = text.replace("\\t", " ").to_lowercase();
        let runs = text.split(|letter: char| !letter.is_alphanumeric());
        for (position, run) in runs.filter(|run| !run.is_empty()).enumerate() {
            let column = Column {
                source: item.source.clone(),
                field: field.clone(),
                position,
            };
            let number = run.trim_start_matches(char::is_alphabetic).parse::<u64>();
            if let Some(number) = number
                .ok()
                .map(|number| number.to_string())
                .filter(|number| number != run)
            {
                let field = format!("the number in {field}");
                words.push((
                    Column {
                        field,
                        ..column.clone()
                    },
                    number,
                ));
            }
            words.push((column, run.to_owned()));
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(text: &str) -> Item {
        Item::of_line(text, &[])
    }

    fn order(id: usize) -> Item {
        line(&format!("c{}\t{{\"id\":{id},\"amount\":{id}0}}", id % 6))
    }

    fn learn(result: impl Fn(usize) -> Item) -> Origins {
        let results: Vec<Item> = (1..=60).map(result).collect();
        Origins::learn((1..=60).map(order).collect(), &Vec::from_iter(&results))
    }

    #[test]
    fn an_id_is_not_taken_for_an_equal_amount() {
        let origins = learn(|id| line(&format!("INV{id:04} has 3 parts")));
        assert_eq!(origins.of(&line("INV0010 has 3 parts")), Some(9));
        assert_eq!(origins.of(&line("INV0020 has 4 parts")), Some(19));
        assert!(origins.without_result(&[]).is_empty());
    }

    #[test]
    fn a_count_is_no_id_and_is_traced_only_by_the_order_of_a_topic() {
        let count = |id: usize| line(&format!("c{}\t{}", id % 6, id.div_ceil(6)));
        assert_eq!(learn(count).of(&count(20)), None);

        let in_topic = |id| {
            let mut item = count(id);
            item.source = "counts".to_owned();
            item
        };
        assert_eq!(learn(in_topic).of(&in_topic(20)), Some(19));
    }

    #[test]
    fn a_dead_letter_excuses_only_its_own_record() {
        let invoice = |id| line(&format!("invoice {id}"));
        let origins = learn(invoice);
        let excuses = |letter| origins.is_dead_letter(&letter, &invoice(10));

        assert!(excuses(order(10)));
        assert!(excuses(line("order 10 has failed")));
        assert!(!excuses(order(1)));
        assert!(!excuses(line("failed")));
    }
}
