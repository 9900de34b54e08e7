//! Patterns in the syntax of RE2, which Kafka uses where a broker matches for a client. They have
//! `\Q…\E`, but no look-around and no back references, so a match costs at most the size of the
//! automaton times that of the text.

use regex_automata::meta;
use regex_automata::util::syntax;

use super::quote::expand_quotes;
use super::re2_syntax::{Alphabet, translate};

/// Why a pattern is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Re2Error {
    /// What is wrong with it, as a clause such as `unopened group`.
    Invalid(String),
    /// Its automaton needs more memory than it may have.
    TooLarge,
}

/// A compiled pattern that matches whole texts.
#[derive(Clone, Debug)]
pub struct Re2(meta::Regex);

impl Re2 {
    /// Compiles a pattern into an automaton of at most `bytes_max` bytes.
    ///
    /// # Errors
    /// If the pattern is invalid or too large.
    pub fn new(source: &str, bytes_max: usize) -> Result<Re2, Re2Error> {
        let source = translated(source, Alphabet::Unicode)?;

        // No limit covers the case folding of Unicode classes, so case is ignored for ASCII only.
        let ignores_case = flags(&source).any(|flag| flag == 'i');
        let syntax = syntax::Config::new().unicode(!ignores_case);
        Re2::compile(&source, syntax, bytes_max)
    }

    /// The same for texts of ASCII, such as the names of topics. The automaton is much smaller.
    ///
    /// # Errors
    /// As [`Re2::new`].
    pub fn for_ascii(source: &str, bytes_max: usize) -> Result<Re2, Re2Error> {
        let source = translated(source, Alphabet::Ascii)?;
        let syntax = syntax::Config::new().unicode(false);
        Re2::compile(&source, syntax, bytes_max)
    }

    /// Whether it matches all of `text`.
    pub fn matches(&self, text: &str) -> bool {
        self.0.is_match(text)
    }

    fn compile(source: &str, syntax: syntax::Config, bytes_max: usize) -> Result<Re2, Re2Error> {
        // RE2 has neither flag. With them, Unicode classes could be case-folded, which no limit
        // covers.
        if flags(source).any(|flag| matches!(flag, 'u' | 'x')) {
            return Err(Re2Error::Invalid(
                "the flags u and x are not supported".to_owned(),
            ));
        }

        let config = meta::Config::new()
            .nfa_size_limit(Some(bytes_max))
            .utf8_empty(false);
        let mut builder = meta::Builder::new();
        builder.configure(config);
        builder.syntax(syntax.utf8(false).octal(true));
        let build = |source: &str| builder.build(source).map_err(|error| explain(&error));

        // `a)(b` would be valid between the anchors.
        build(source)?;
        build(&format!(r"\A(?:{source})\z")).map(Re2)
    }
}

fn explain(error: &meta::BuildError) -> Re2Error {
    if error.size_limit().is_some() {
        return Re2Error::TooLarge;
    }

    // A syntax error first shows the pattern, and has its reason last.
    let message = match error.syntax_error() {
        Some(syntax_error) => syntax_error.to_string(),
        None => error.to_string(),
    };
    let reason = message.rsplit("error: ").next().unwrap_or_default();
    Re2Error::Invalid(reason.to_owned())
}

/// The letters of all that looks like a group of flags, such as `(?i)` or `(?s-m:`.
fn flags(source: &str) -> impl Iterator<Item = char> {
    let groups = source.split("(?").skip(1);
    groups.flat_map(|group| {
        group
            .chars()
            .take_while(|flag| flag.is_ascii_alphabetic() || *flag == '-')
    })
}

fn translated(source: &str, alphabet: Alphabet) -> Result<String, Re2Error> {
    translate(&expand_quotes(source), alphabet)
        .map_err(|reason| Re2Error::Invalid(reason.to_owned()))
}
