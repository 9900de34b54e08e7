//! The replacement strings of Java's `Matcher`.

use super::tree::Tree;
use super::{Match, PatternError};

/// What takes the place of a match. It belongs to the pattern that has read it.
#[derive(Clone, Debug)]
pub struct Replacement(Vec<Piece>);

#[derive(Clone, Debug)]
enum Piece {
    Text(String),
    Group(usize),
}

/// What `$4` is if the pattern has fewer groups.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum UnknownGroup {
    Refuse,
    Keep,
}

impl Replacement {
    /// The texts that together replace `found`.
    pub fn pieces<'a>(&'a self, found: &'a Match<'a>) -> impl Iterator<Item = &'a str> {
        self.0.iter().map(|piece| match piece {
            Piece::Text(text) => text.as_str(),
            Piece::Group(number) => found.group(*number).unwrap_or_default(),
        })
    }

    /// Whether it needs more of a match than group 0.
    pub fn has_groups(&self) -> bool {
        self.0
            .iter()
            .any(|piece| matches!(piece, Piece::Group(1..)))
    }

    pub(super) fn parse(
        source: &str,
        tree: &Tree,
        unknown: UnknownGroup,
    ) -> Result<Replacement, PatternError> {
        let mut pieces = Vec::new();
        let mut text = String::new();
        let mut characters = source.chars();

        while let Some(character) = characters.next() {
            match character {
                '\\' => match characters.next() {
                    Some(escaped) => text.push(escaped),
                    None => {
                        return Err(PatternError::Invalid("it ends with a backslash".to_owned()));
                    }
                },
                '$' => {
                    let (group, rest) = reference(characters.as_str(), tree)?;
                    if group <= tree.group_count {
                        pieces.push(Piece::Text(std::mem::take(&mut text)));
                        pieces.push(Piece::Group(group));
                        characters = rest.chars();
                    } else if unknown == UnknownGroup::Keep {
                        text.push('$');
                    } else {
                        return Err(PatternError::Invalid(format!(
                            "the pattern has no group {group}"
                        )));
                    }
                }
                literal => text.push(literal),
            }
        }

        pieces.push(Piece::Text(text));
        Ok(Replacement(pieces))
    }
}

/// The group that the text after a `$` names, and the text after that.
fn reference<'a>(text: &'a str, tree: &Tree) -> Result<(usize, &'a str), PatternError> {
    if let Some(inner) = text.strip_prefix('{')
        && let Some((name, rest)) = inner.split_once('}')
    {
        return match tree.group_names.get(name) {
            Some(group) => Ok((*group, rest)),
            None => Err(PatternError::Invalid(format!(
                "the pattern has no group with the name {name}"
            ))),
        };
    }

    let first_digit = |text: &str| Some(text.chars().next()?.to_digit(10)? as usize);
    let Some(mut group) = first_digit(text) else {
        return Err(PatternError::Invalid(
            r"a $ must name a group, or be written as \$".to_owned(),
        ));
    };

    // Further digits belong to the number as long as there is such a group.
    let mut rest = &text[1..];
    while let Some(digit) = first_digit(rest)
        && group * 10 + digit <= tree.group_count
    {
        group = group * 10 + digit;
        rest = &rest[1..];
    }
    Ok((group, rest))
}
