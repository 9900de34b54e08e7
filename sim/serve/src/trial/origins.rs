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
/// Before the name of a field, it stands for the digits at the end of a word there.
const NUMBER_IN: &str = "the number in ";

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

    /// Those of the `wanted` origins that a dead letter stands for.
    ///
    /// It may hold whole inputs, or ids under their usual name. Any other number may be a count or an
    /// error code that equals an id by chance, so such a letter stands for one input at most.
    pub fn named_by(&self, letter: &Item, wanted: &BTreeSet<usize>) -> Vec<usize> {
        let said = value_words(letter);
        let mut whole = BTreeSet::new();
        let mut by_name = BTreeSet::new();
        let mut by_word = BTreeSet::new();
        for ((column, of_input), origin) in self.matches(letter) {
            if value_words(&self.inputs[origin]).is_subset(&said) {
                whole.insert(origin);
            }
            for (of_result, _) in self.links.keys().filter(|(_, linked)| *linked == of_input) {
                by_word.insert(origin);
                if !column.field.contains('@')
                    && [&of_result.field, &of_input.field].contains(&&column.field)
                {
                    by_name.insert(origin);
                }
            }
        }

        match [by_name, whole].into_iter().find(|named| !named.is_empty()) {
            Some(named) => named.intersection(wanted).copied().collect(),
            None => by_word.intersection(wanted).copied().take(1).collect(),
        }
    }

    /// Takes the results that `letter` stands for out of `missing`.
    pub fn excuse(&self, letter: &Item, missing: &mut Vec<Item>) -> Vec<Item> {
        let is_elsewhere = |item: &Item| item.source != letter.source;
        let origin_of = |item: &Item| self.of(item).filter(|_| is_elsewhere(item));
        let named = self.named_by(letter, &missing.iter().filter_map(origin_of).collect());
        if !named.is_empty() {
            return missing
                .extract_if(.., |item| {
                    origin_of(item).is_some_and(|origin| named.contains(&origin))
                })
                .collect();
        }

        // A result without an id is known only by its content.
        let said = value_words(letter);
        let is_held = |item: &Item| {
            let has_id = self
                .matches(item)
                .iter()
                .any(|(link, _)| self.links.contains_key(link));
            is_elsewhere(item) && !has_id && value_words(item).is_subset(&said)
        };
        let index = missing.iter().position(is_held);
        Vec::from_iter(index.map(|index| missing.remove(index)))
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

        // A column of customers names groups of inputs, though customer 2 looks like order 2.
        let mut specific = BTreeSet::new();
        for (column, word) in results.iter().flat_map(|result| words(result)) {
            let is_shared = self
                .owners
                .get(&word)
                .is_some_and(|owners| owners.values().any(Option::is_none));
            if !is_shared {
                specific.insert((column.field, column.position));
            }
        }
        candidates.retain(|(column, _), _| {
            let field = column.field.trim_start_matches(NUMBER_IN);
            specific.contains(&(field.to_owned(), column.position))
        });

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

fn value_words(item: &Item) -> BTreeSet<String> {
    let words = split(item, item.value_fields());
    words.into_iter().map(|(_, word)| word).collect()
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
                let field = format!("{NUMBER_IN}{field}");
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
    fn the_sum_of_a_customer_has_no_origin() {
        for prefix in ["c", ""] {
            let sums = Vec::from_iter((0..6).map(|number| line(&format!("{prefix}{number}|2900"))));
            let origins = Origins::learn((1..=60).map(order).collect(), &Vec::from_iter(&sums));
            assert_eq!(origins.of(&sums[2]), None);
        }
    }

    #[test]
    fn a_dead_letter_excuses_only_its_own_record() {
        let invoice = |id| line(&format!(r#"{{"order":{id},"total":{id}0}}"#));
        let origins = learn(invoice);
        let excused = |mut letter: Item| {
            letter.source = "failures".to_owned();
            origins.excuse(&letter, &mut [1, 3, 4, 10].map(invoice).to_vec())
        };

        assert_eq!(excused(order(10)), [invoice(10)]);
        assert_eq!(excused(order(1)), [invoice(1)]);
        assert_eq!(
            excused(line("c4\t{\"order\":10,\"attempts\":3,\"partition\":1}")),
            [invoice(10)]
        );
        assert_eq!(excused(line("order 3 has failed 4 times")), [invoice(3)]);
        assert_eq!(excused(line(r#"{"order":20,"attempts":3}"#)), []);
        assert_eq!(excused(line("failed")), []);
    }
}
