//! A match and its groups.

use std::ops::Range;

/// One match.
#[derive(Clone, Debug)]
pub struct Match<'a> {
    text: &'a str,
    range: Range<usize>,
    groups: Groups,
}

/// The places of the groups from 1 on.
pub(super) type Groups = Vec<Option<Range<usize>>>;

impl<'a> Match<'a> {
    pub(super) fn new(text: &'a str, range: Range<usize>, groups: Groups) -> Match<'a> {
        Match {
            text,
            range,
            groups,
        }
    }

    /// Where it lies in the text, in bytes.
    pub fn range(&self) -> Range<usize> {
        self.range.clone()
    }

    /// The text of a group; `None` if the group took no part in the match.
    pub fn group(&self, number: usize) -> Option<&'a str> {
        let range = match number.checked_sub(1) {
            Some(index) => self.groups.get(index)?.clone()?,
            None => self.range(),
        };
        self.text.get(range)
    }
}
