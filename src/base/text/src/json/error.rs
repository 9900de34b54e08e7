//! Why a text is not JSON, and where.

/// The first mistake in a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {} at byte {}", problem.expected(), at + 1)]
pub struct Error {
    /// What is wrong.
    pub problem: Problem,
    /// The number of bytes before the mistake. In valid UTF-8, it never splits a character.
    pub at: usize,
}

/// What is wrong with a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Problem {
    /// No value starts here.
    NoValue,
    /// The caller asked for an array.
    NoArray,
    /// The caller asked for an object.
    NoObject,
    /// No string starts here, such as the key of a member.
    NoString,
    /// A sign, point or exponent has no digit after it.
    NoDigit,
    /// A key has no colon after it.
    NoColon,
    /// An item of an array has neither a comma nor the bracket after it.
    UnclosedArray,
    /// A member of an object has neither a comma nor the brace after it.
    UnclosedObject,
    /// A string meets a control character or the end of the text.
    UnclosedString {
        /// The position of its opening quote.
        start: usize,
    },
    /// A string with escapes stands for no text.
    InvalidEscape {
        /// The position of its opening quote.
        start: usize,
    },
    /// An array or object is one level past the limit.
    TooDeep,
    /// Something follows the value.
    TrailingText,
}

impl Problem {
    /// What should have been there, for messages.
    pub fn expected(self) -> &'static str {
        match self {
            Problem::NoValue => "a value",
            Problem::NoArray => "an array",
            Problem::NoObject => "an object",
            Problem::NoString => "a string",
            Problem::NoDigit => "a digit",
            Problem::NoColon => "`:`",
            Problem::UnclosedArray => "`,` or `]`",
            Problem::UnclosedObject => "`,` or `}`",
            Problem::UnclosedString { .. } => "the end of the string",
            Problem::InvalidEscape { .. } => "an escape",
            Problem::TooDeep => "fewer levels of nesting",
            Problem::TrailingText => "the end",
        }
    }
}
