//! `ssl.principal.mapping.rules`: a list of `RULE:pattern/replacement/[L|U]` and `DEFAULT`. The first rule whose
//! pattern matches the whole distinguished name gives the user name.

use regex::{Captures, Regex};

use crate::{TlsError, names};

pub(crate) struct MappingRules(Vec<Rule>);

enum Rule {
    /// `DEFAULT`: the name as it is.
    Keep,
    Replace(Replacement),
}

struct Replacement {
    pattern: Regex,
    /// The pattern, anchored at both ends.
    whole: Regex,
    parts: Vec<Part>,
    case: Option<ChangeCase>,
}

type ChangeCase = fn(&str) -> String;

enum Part {
    Char(char),
    Group(usize),
}

impl MappingRules {
    pub(crate) fn parse(text: &str) -> Result<MappingRules, TlsError> {
        let (mut rest, mut rules) = (text, Vec::new());
        loop {
            rest = rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            if rest.is_empty() {
                return Ok(MappingRules(rules));
            }
            let number = rules.len() + 1;
            let refuse =
                |problem: &str| TlsError(format!("rule {number} of ssl.principal.mapping.rules {problem}"));
            let (rule, after) = next_rule(rest).map_err(refuse)?;
            rest = after.trim_start();
            if !rest.is_empty() && !rest.starts_with(',') {
                return Err(refuse(MALFORMED));
            }
            rules.push(rule);
        }
    }

    pub(crate) fn apply(&self, name: &str) -> Result<String, TlsError> {
        let apply = |rule: &Rule| match rule {
            Rule::Keep => Some(name.to_owned()),
            Rule::Replace(replacement) => replacement.apply(name),
        };
        self.0.iter().find_map(apply).ok_or_else(|| {
            TlsError(format!("no rule of ssl.principal.mapping.rules applies to {}", names::shown(name)))
        })
    }
}

const MALFORMED: &str = "is neither DEFAULT nor RULE:pattern/replacement/ with an optional L or U";

/// The rule at the start of `text`, and what follows it.
fn next_rule(text: &str) -> Result<(Rule, &str), &'static str> {
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Rule::Keep, rest));
    }
    let (pattern, rest) = text.strip_prefix("RULE:").and_then(until_slash).ok_or(MALFORMED)?;
    let (replacement, rest) = until_slash(rest).ok_or(MALFORMED)?;
    let (case, rest): (Option<ChangeCase>, _) = match rest.split_at_checked(1) {
        Some(("L", rest)) => (Some(str::to_lowercase), rest),
        Some(("U", rest)) => (Some(str::to_uppercase), rest),
        _ => (None, rest),
    };
    let compile = |pattern: &str| {
        Regex::new(pattern)
            .map_err(|_| "has an invalid pattern; look-around, back references and \\Q are not supported")
    };
    let (whole, pattern) = (compile(&format!("^(?:{pattern})$"))?, compile(pattern)?);
    let parts = parts(replacement, &pattern).ok_or("has a `$` in its replacement that names no group")?;
    Ok((Rule::Replace(Replacement { pattern, whole, parts, case }), rest))
}

/// Splits at the first slash without a backslash before it.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut chars = text.char_indices();
    loop {
        match chars.next()? {
            (index, '/') => return Some((&text[..index], &text[index + 1..])),
            (_, '\\') => drop(chars.next()),
            _ => {}
        }
    }
}

/// Parses a replacement of Java's `Matcher`. As in Kafka, `$4` is plain text if the pattern has fewer groups.
fn parts(replacement: &str, pattern: &Regex) -> Option<Vec<Part>> {
    let groups = pattern.captures_len();
    let digit = |c: &char| c.to_digit(10).map(|digit| digit as usize);
    let (mut chars, mut parts) = (replacement.chars().peekable(), Vec::new());
    while let Some(c) = chars.next() {
        parts.push(match c {
            '\\' => Part::Char(chars.next()?),
            '$' if chars.next_if_eq(&'{').is_some() => {
                let name: String = chars.by_ref().take_while(|c| *c != '}').collect();
                Part::Group(pattern.capture_names().position(|known| known == Some(&name))?)
            }
            '$' if digit(chars.peek()?)? < groups => {
                let mut group = digit(&chars.next()?)?;
                while let Some(longer) = chars
                    .peek()
                    .and_then(digit)
                    .map(|digit| group * 10 + digit)
                    .filter(|longer| *longer < groups)
                {
                    group = longer;
                    chars.next();
                }
                Part::Group(group)
            }
            c => Part::Char(c),
        });
    }
    Some(parts)
}

impl Replacement {
    /// Replaces every match, like Java's `replaceAll`, which also finds an empty match right after another one.
    fn apply(&self, name: &str) -> Option<String> {
        if !self.whole.is_match(name) {
            return None;
        }
        let (mut result, mut copied, mut from) = (String::new(), 0, Some(0));
        while let Some(captures) = from.and_then(|from| self.pattern.captures_at(name, from)) {
            let found = captures.get(0)?;
            result.push_str(&name[copied..found.start()]);
            self.expand(&captures, &mut result);
            copied = found.end();
            from = match found.is_empty() {
                true => name[copied..].chars().next().map(|next| copied + next.len_utf8()),
                false => Some(copied),
            };
        }
        result.push_str(&name[copied..]);
        Some(self.case.map(|case| case(&result)).unwrap_or(result))
    }

    fn expand(&self, captures: &Captures<'_>, result: &mut String) {
        for part in &self.parts {
            match part {
                Part::Char(c) => result.push(*c),
                Part::Group(group) => {
                    result.push_str(captures.get(*group).map_or("", |found| found.as_str()))
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn mapped(rules: &str, name: &str) -> Result<String, String> {
        MappingRules::parse(rules).and_then(|rules| rules.apply(name)).map_err(|error| error.to_string())
    }

    #[test]
    fn the_first_rule_that_matches_gives_the_name() {
        let rules = "RULE:^CN=(.*?),OU=apps$/$1/L , RULE:^CN=(.*?),O=(.{1,3})$/$1@$2$3/U,\n\
                     RULE:CN=(?<n>a\\/b)/${n}\\/\\$/,DEFAULT";
        for (name, expected) in [
            ("CN=Billing,OU=apps", "billing"),
            ("CN=ann,O=eu", "ANN@EU$3"),
            ("CN=a/b", "a/b/$"),
            ("CN=a/b,C=DE", "CN=a/b,C=DE"),
        ] {
            assert_eq!(mapped(rules, name).as_deref(), Ok(expected));
        }
        assert_eq!(mapped("RULE:(.*)/$1!/", "CN=a").as_deref(), Ok("CN=a!!"), "as Java's replaceAll");
        assert_eq!(mapped("RULE:CN=(.)/$12/", "CN=a").as_deref(), Ok("a2"));
    }

    #[test]
    fn invalid_rules_and_names_without_a_rule_are_refused() {
        for rules in
            ["default", "DEFAULTS", "RULE:a/b", "RULE:a/b/LU", "RULE:(/b/", "RULE:(?=a)/b/", "RULE:a/$x/"]
        {
            let error = mapped(&format!("DEFAULT,{rules}"), "CN=a").unwrap_err();
            assert!(error.starts_with("rule 2 of ssl.principal.mapping.rules"), "{rules}: {error}");
        }
        assert!(mapped("RULE:CN=b/b/", "CN=a").unwrap_err().ends_with("applies to CN=a"));
    }

    proptest! {
        #[test]
        fn rules_that_parse_and_end_with_default_map_every_name(
            rules in "(RULE:[a(.*)?é\\\\]{0,5}/[$01{}é\\\\]{0,4}/[LUé]?,){0,2}",
            name in "[aé=]{0,5}",
        ) {
            if let Ok(rules) = MappingRules::parse(&format!("{rules}DEFAULT")) {
                prop_assert!(rules.apply(&name).is_ok());
            }
        }
    }
}
