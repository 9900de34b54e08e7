//! Compiles the patterns of Java's `DateTimeFormatter`, for the English of the United States.

use milena_text::date::letters::{MONTHS, Token, WEEKDAYS, tokens};

use crate::EvalError;
use crate::error::excerpt;

const MAX_PATTERN_BYTES: usize = 1000;
const MAX_OPTIONAL_DEPTH: usize = 16;

const QUARTERS: [&str; 4] = ["1st quarter", "2nd quarter", "3rd quarter", "4th quarter"];

/// A pattern such as `yyyy-MM-dd'T'HH:mm:ss.SSSX`.
#[derive(Clone, Debug)]
pub struct TimePattern {
    pub(super) text: String,
    pub(super) items: Vec<Item>,
}

/// What a pattern letter needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Date,
    Time,
    Zone,
}

#[derive(Clone, Debug)]
pub(super) enum Item {
    Literal(char),
    /// A field in digits, by its letter.
    Number {
        letter: char,
        min: usize,
        max: usize,
    },
    /// A field in words, of which the first stands for 1, cut to a number of characters.
    Words {
        letter: char,
        words: &'static [&'static str],
        length: usize,
    },
    /// `X`, `x`, `Z` or `O`, with the count of the letter.
    Offset(char, usize),
    /// `VV` or `z`.
    Zone(char),
    /// `[…]`
    Optional(Vec<Item>),
}

impl Item {
    pub fn unit(&self) -> Option<Unit> {
        match self {
            Self::Number { letter, .. } | Self::Words { letter, .. } => {
                Some(if "aHkKhmsSnNA".contains(*letter) {
                    Unit::Time
                } else {
                    Unit::Date
                })
            }
            Self::Offset(..) | Self::Zone(_) => Some(Unit::Zone),
            Self::Literal(_) | Self::Optional(_) => None,
        }
    }

    fn of(letter: char, count: usize) -> Option<Self> {
        let number = |min, max| Self::Number { letter, min, max };
        // Up to three letters give the short form of a word, four the full one, and five its
        // initial.
        let words = |words| Self::Words {
            letter,
            words,
            length: [3, 3, 3, usize::MAX, 1][count - 1],
        };

        Some(match (letter, count) {
            (
                'y' | 'u' | 'Y' | 'M' | 'L' | 'Q' | 'q' | 'd' | 'H' | 'k' | 'K' | 'h' | 'm' | 's'
                | 'w' | 'e',
                2,
            ) => number(2, 2),
            ('M' | 'L' | 'Q' | 'q' | 'd' | 'H' | 'k' | 'K' | 'h' | 'm' | 's' | 'w' | 'D', 1) => {
                number(1, 18)
            }
            ('W' | 'e' | 'c' | 'F', 1) => number(1, 1),
            ('y' | 'u' | 'Y' | 'n' | 'N' | 'A', 1..=18) => number(count, 18),
            ('D', 2 | 3) => number(count, 3),
            ('S', 1..=9) => number(count, count),
            ('M' | 'L', 3..=5) => words(&MONTHS),
            ('E', 1..=5) | ('e' | 'c', 3..=5) => words(&WEEKDAYS),
            ('Q' | 'q', 3) => words(&["Q1", "Q2", "Q3", "Q4"]),
            ('Q' | 'q', 4 | 5) => words(&QUARTERS),
            ('G', 1..=3 | 5) => words(&["BC", "AD"]),
            ('G', 4) => words(&["Before Christ", "Anno Domini"]),
            ('a', 1) => words(&["AM", "PM"]),
            ('X' | 'x' | 'Z', 1..=5) | ('O', 1 | 4) => Self::Offset(letter, count),
            ('V', 2) | ('z', 1..=3) => Self::Zone(letter),
            _ => return None,
        })
    }
}

/// Compiles the tokens up to the `]` of the current optional section, or up to the end.
fn section(rest: &mut std::vec::IntoIter<Token>, depth: usize) -> Result<Vec<Item>, String> {
    let mut items = Vec::new();
    while let Some(token) = rest.next() {
        match token {
            Token::Symbol('[') if depth < MAX_OPTIONAL_DEPTH => {
                items.push(Item::Optional(section(rest, depth + 1)?));
            }
            Token::Symbol(']') if depth > 0 => break,
            Token::Symbol(reserved @ ('[' | ']' | '{' | '}' | '#')) => {
                return Err(format!("{reserved} must be in quotes here"));
            }
            Token::Symbol(literal) | Token::Quoted(literal) => items.push(Item::Literal(literal)),
            Token::Field(letter, count) => {
                let unknown = || {
                    format!(
                        "{} is not a supported field",
                        letter.to_string().repeat(count.min(20))
                    )
                };
                items.push(Item::of(letter, count).ok_or_else(unknown)?);
            }
            Token::UnclosedQuote => return Err("a quote is not closed".to_owned()),
        }
    }

    Ok(items)
}

impl TimePattern {
    /// Compiles a pattern of at most 1000 bytes.
    ///
    /// # Errors
    /// If Java would refuse it, or it has one of the fields `B`, `g`, `p`, `v` and `zzzz`.
    pub fn new(pattern: &str) -> Result<Self, EvalError> {
        let items = match pattern.len() {
            ..=MAX_PATTERN_BYTES => section(&mut tokens(pattern).into_iter(), 0),
            _ => Err("it is too long".to_owned()),
        };
        let items = items.map_err(|why| {
            EvalError::new(format!("Invalid pattern {}: {why}.", excerpt(pattern)))
        })?;
        Ok(Self {
            text: pattern.to_owned(),
            items,
        })
    }
}
