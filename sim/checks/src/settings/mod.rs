//! The settings of brokers, topics and groups that seeds vary.
//!
//! A setting that any plan can have is a row in [`table`]. One that must fit the clients or faults
//! of a subject is drawn with them, in `draw/`. Every other supported setting has a reason in
//! `reasons.rs`, whose test fails for a setting that is in none of these places.

#[cfg(test)]
mod reasons;
pub(crate) mod table;

use milena_world::Stream;

use crate::plan::Args;

/// Settings that are drawn together, each with its values: `a=1|2 b=true`.
#[derive(Clone, Copy)]
pub(crate) struct Row(&'static str);

impl Row {
    pub(crate) fn keys(self) -> impl Iterator<Item = &'static str> {
        self.settings().map(|(key, _)| key)
    }

    /// One value for each key.
    pub(crate) fn draw(self, random: &mut Stream) -> Args {
        let mut drawn = Args::new();
        for (key, values) in self.settings() {
            let values: Vec<&str> = values.split('|').collect();
            drawn = drawn.with(key, values[random.below(values.len() as u64) as usize]);
        }
        drawn
    }

    fn settings(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let words = self.0.split_whitespace();
        words.map(|word| word.split_once('=').expect("a row has values for each key"))
    }
}
