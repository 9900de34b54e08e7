//! `ssl.principal.mapping.rules`: a list of `RULE:pattern/replacement/[L|U]` and `DEFAULT`. The
//! first rule whose pattern matches the whole distinguished name gives the user name.

use milena_text::pattern::{Pattern, Replacement, TooMuchWork};

use crate::TlsError;
use crate::x509::names;

pub(crate) struct MappingRules(Vec<Rule>);

enum Rule {
    /// `DEFAULT`: the name as it is.
    Keep,
    Replace {
        pattern: Pattern,
        replacement: Replacement,
        case: Option<ChangeCase>,
    },
}

type ChangeCase = fn(&str) -> String;

impl MappingRules {
    pub(crate) fn parse(text: &str) -> Result<MappingRules, TlsError> {
        let mut rest = text;
        let mut rules = Vec::new();
        loop {
            rest = rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            if rest.is_empty() {
                return Ok(MappingRules(rules));
            }

            let number = rules.len() + 1;
            let refuse = |problem: &str| {
                TlsError(format!(
                    "rule {number} of ssl.principal.mapping.rules {problem}"
                ))
            };
            let (rule, after) = next_rule(rest).map_err(|problem| refuse(&problem))?;
            rest = after.trim_start();
            if !rest.is_empty() && !rest.starts_with(',') {
                return Err(refuse(MALFORMED));
            }

            rules.push(rule);
        }
    }

    pub(crate) fn apply(&self, name: &str) -> Result<String, TlsError> {
        for rule in &self.0 {
            // If a rule cannot be decided, a later one must not name the user in its place.
            let undecided = |error| TlsError(format!("in ssl.principal.mapping.rules, {error}"));
            if let Some(user) = rule.apply(name).map_err(undecided)? {
                return Ok(user);
            }
        }

        Err(TlsError(format!(
            "no rule of ssl.principal.mapping.rules applies to {}",
            names::shown(name)
        )))
    }
}

impl Rule {
    fn apply(&self, name: &str) -> Result<Option<String>, TooMuchWork> {
        let Rule::Replace {
            pattern,
            replacement,
            case,
        } = self
        else {
            return Ok(Some(name.to_owned()));
        };

        if !pattern.matches(name)? {
            return Ok(None);
        }

        let user = pattern.replace_all(name, replacement)?;
        Ok(Some(match case {
            Some(change_case) => change_case(&user),
            None => user,
        }))
    }
}

const MALFORMED: &str = "is neither DEFAULT nor RULE:pattern/replacement/ with an optional L or U";

/// The rule at the start of `text`, and what follows it.
fn next_rule(text: &str) -> Result<(Rule, &str), String> {
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Rule::Keep, rest));
    }

    let rest = text.strip_prefix("RULE:").ok_or(MALFORMED)?;
    let (pattern, rest) = until_slash(rest).ok_or(MALFORMED)?;
    let (replacement, rest) = until_slash(rest).ok_or(MALFORMED)?;
    let (case, rest): (Option<ChangeCase>, _) = match rest.split_at_checked(1) {
        Some(("L", rest)) => (Some(str::to_lowercase), rest),
        Some(("U", rest)) => (Some(str::to_uppercase), rest),
        _ => (None, rest),
    };

    let pattern =
        Pattern::new(pattern).map_err(|error| format!("has an invalid pattern: {error}"))?;
    let replacement = pattern
        .lenient_replacement(replacement)
        .map_err(|error| format!("has an invalid replacement: {error}"))?;
    let rule = Rule::Replace {
        pattern,
        replacement,
        case,
    };
    Ok((rule, rest))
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn mapped(rules: &str, name: &str) -> Result<String, String> {
        MappingRules::parse(rules)
            .and_then(|rules| rules.apply(name))
            .map_err(|error| error.to_string())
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

        assert_eq!(
            mapped("RULE:(.*)/$1!/", "CN=a").as_deref(),
            Ok("CN=a!!"),
            "as Java's replaceAll"
        );
        assert_eq!(mapped("RULE:CN=(.)/$12/", "CN=a").as_deref(), Ok("a2"));
    }

    #[test]
    fn invalid_rules_and_names_without_a_rule_are_refused() {
        for rules in [
            "default",
            "DEFAULTS",
            "RULE:a/b",
            "RULE:a/b/LU",
            "RULE:(/b/",
            "RULE:\\X/b/",
            "RULE:a/$x/",
        ] {
            let error = mapped(&format!("DEFAULT,{rules}"), "CN=a").unwrap_err();
            assert!(
                error.starts_with("rule 2 of ssl.principal.mapping.rules"),
                "{rules}: {error}"
            );
        }

        assert!(
            mapped("RULE:CN=b/b/", "CN=a")
                .unwrap_err()
                .ends_with("applies to CN=a")
        );
    }

    #[test]
    fn patterns_have_javas_meaning() {
        let rules = r"RULE:^CN=(?!admin)(\w++),O=\Qa.b\E$/$1/,DEFAULT";
        assert_eq!(mapped(rules, "CN=ann,O=a.b").as_deref(), Ok("ann"));
        for other in ["CN=admin,O=a.b", "CN=ann,O=axb", "CN=änn,O=a.b"] {
            assert_eq!(mapped(rules, other).as_deref(), Ok(other));
        }
    }

    #[test]
    fn a_rule_that_takes_too_much_work_refuses_the_client() {
        let error = mapped(
            "RULE:CN=(?=x)(x+x+)+y/guest/,DEFAULT",
            &format!("CN={}", "x".repeat(60)),
        )
        .unwrap_err();
        assert!(error.contains("needs too much work"), "{error}");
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
