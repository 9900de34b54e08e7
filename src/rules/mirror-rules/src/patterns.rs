//! Tells a user what a pattern has matched. A mistyped pattern is valid too, and selects nothing.

use milena_text::pattern::Pattern;

/// How many names a sentence lists.
const LISTED_MAX: usize = 10;

/// The names that the pattern of one flag matches as a whole.
#[derive(Clone, Debug)]
pub struct Matches {
    /// Those names.
    pub names: Vec<String>,
    flag: String,
    noun: String,
    /// The alternatives of the pattern that match nothing.
    unused: Vec<String>,
}

impl Matches {
    /// Applies `pattern` to `names`, each of which is a `noun`. The error is a sentence.
    pub fn of(flag: &str, noun: &str, pattern: &str, names: &[&str]) -> Result<Matches, String> {
        let matched = matching(pattern, names)?;

        let mut unused = Vec::new();
        for alternative in alternatives(pattern) {
            if !alternative.is_empty() && matching(alternative, &matched)?.is_empty() {
                unused.push(alternative.to_owned());
            }
        }

        Ok(Matches {
            names: matched.into_iter().map(str::to_owned).collect(),
            flag: flag.to_owned(),
            noun: noun.to_owned(),
            unused,
        })
    }

    /// What was matched.
    pub fn sentence(&self) -> String {
        let Matches {
            flag, noun, names, ..
        } = self;
        match names.len() {
            0 => format!("{flag} matches no {noun}"),
            1 => format!("{flag} matches 1 {noun}: {}", names[0]),
            count => format!("{flag} matches {count} {noun}s: {}", listed(names)),
        }
    }

    /// A sentence for each alternative that matches nothing.
    pub fn warnings(&self) -> Vec<String> {
        let Matches { flag, noun, .. } = self;
        let mut warnings = Vec::new();
        for pattern in self.unused.iter().filter(|pattern| *pattern != ".*") {
            let hint = if pattern.contains([',', ' ']) {
                "separate names with `|` alone"
            } else {
                "it is a regular expression for whole names"
            };
            warnings.push(format!("`{pattern}` in {flag} matches no {noun}: {hint}"));
        }
        warnings
    }
}

/// The first few of `names`, for a sentence.
pub fn listed(names: &[String]) -> String {
    if names.len() <= LISTED_MAX {
        return names.join(", ");
    }
    format!(
        "{} and {} more",
        names[..LISTED_MAX].join(", "),
        names.len() - LISTED_MAX
    )
}

fn matching<'a>(text: &str, names: &[&'a str]) -> Result<Vec<&'a str>, String> {
    let pattern = Pattern::new(text)
        .map_err(|error| format!("`{text}` is not a regular expression: {error}"))?;

    let mut matched = Vec::new();
    for name in names {
        if pattern.matches(name).map_err(|error| error.to_string())? {
            matched.push(*name);
        }
    }
    Ok(matched)
}

/// A pattern in which `|` may be nested or quoted counts as one alternative.
pub(crate) fn alternatives(pattern: &str) -> Vec<&str> {
    if ["(", "[", r"\|", r"\Q"]
        .iter()
        .any(|mark| pattern.contains(mark))
    {
        return vec![pattern];
    }
    pattern.split('|').collect()
}
