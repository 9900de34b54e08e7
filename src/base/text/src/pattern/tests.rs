//! Patterns against Java's recorded results, against each other, and at their limits.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// The characters that the table shows by a symbol.
const SYMBOLS: [(&str, &str); 4] = [("␊", "\n"), ("␍", "\r"), ("␉", "\t"), ("␤", "\u{2028}")];

fn outcome(pattern: &str, text: &str, replacement: &str) -> Result<String, PatternError> {
    let real = |shown: &str| {
        SYMBOLS
            .iter()
            .fold(shown.to_owned(), |text, (from, to)| text.replace(from, to))
    };
    let pattern = Pattern::new(&real(pattern))?;
    let replacement = pattern.replacement(replacement)?;

    let text = real(text);
    let matches = pattern.matches(&text).unwrap();
    let replaced = pattern.replace_all(&text, &replacement).unwrap();

    Ok(SYMBOLS
        .iter()
        .fold(format!("{matches} {replaced}¶"), |text, (to, from)| {
            text.replace(from, to)
        }))
}

#[test]
fn patterns_mean_what_they_mean_in_java() {
    let mut compared = 0;
    let mut differences = Vec::new();

    for line in include_str!("../../cases/java.txt").lines() {
        let [pattern, text, replacement, java] = Vec::from_iter(line.split('\t'))[..] else {
            continue;
        };

        let ours = match outcome(pattern, text, replacement) {
            Ok(outcome) => outcome,
            Err(PatternError::Invalid(_)) => "refused".to_owned(),
            Err(other) => other.to_string(),
        };
        compared += 1;
        if ours != java {
            differences.push(format!("{line}\n    but here: {ours}"));
        }
    }

    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(compared > 300, "{compared}");
}

#[test]
fn some_spellings_of_other_dialects_work_too() {
    for (pattern, text, replacement, expected) in [
        ("(?P<first_one>a)b", "ab", "${first_one}", "true a¶"),
        ("[[:digit:]]+[[:^alpha:]]", "a12-", "#", "false a#¶"),
        (r"\p{Greek}\u{e9}", "Ωé", "#", "true #¶"),
        ("a.**", "abc", "#", "true #¶"),
    ] {
        assert_eq!(
            outcome(pattern, text, replacement).as_deref(),
            Ok(expected),
            "{pattern}"
        );
    }
}

/// Java makes one more round, in which the group takes the empty text.
#[test]
fn a_repeated_group_keeps_its_last_round_that_is_not_empty() {
    assert_eq!(
        outcome("(a*)*b", "aab", "<$1>").as_deref(),
        Ok("true <aa>¶")
    );
}

#[test]
fn what_is_not_supported_or_too_large_is_named() {
    for (pattern, reason) in [
        (r"\X", r"the grapheme cluster \X is not supported"),
        (r"\b{g}", r"the grapheme boundary \b{g} is not supported"),
        (
            r"\N{DIGIT ONE}",
            r"a character by its name, \N{…}, is not supported",
        ),
        (
            r"\p{InGreek}",
            r"the Unicode block \p{InGreek} is not supported",
        ),
        (
            "(?c)a",
            "the flag c (canonical equivalence) is not supported",
        ),
        (
            r"(?:(a\1?)b)+",
            "a back reference inside its own group is not supported",
        ),
        (
            "(?<=(?:ab)+)c",
            "a look-behind that repeats a group without a maximum is not supported",
        ),
        ("(a{999}){999}", "it is too large"),
        (&"(".repeat(10_000), "it is too large"),
        (&"[".repeat(10_000), "it is too large"),
        (&r"\pL".repeat(1000), "it is too large"),
        (&"a".repeat(PATTERN_BYTES_MAX + 1), "it is too long"),
    ] {
        assert_eq!(Pattern::new(pattern).unwrap_err().to_string(), reason);
    }
}

#[test]
fn a_pattern_that_is_too_large_for_an_automaton_backtracks() {
    let name = Pattern::new(r"^\p{L}{1,255}$").unwrap();
    assert!(name.0.automaton.is_none());
    assert_eq!(name.matches(&"é".repeat(255)), Ok(true));
    assert_eq!(name.matches(&"é".repeat(256)), Ok(false));
}

#[test]
fn runaway_searches_fail_and_do_not_count_as_no_match() {
    let text = "x".repeat(20_000);
    for source in [
        // each search of the automaton reads to the end
        r"\S+@\S+|\w",
        // exponential backtracking
        r"(?=x)(x+x+)+y",
        // loops that never backtrack by themselves
        r"(?=\S*)y",
        r"x*+y",
        r"^(?:(?=.*$).)*+y",
        r"(x*)\1y",
    ] {
        let pattern = Pattern::new(source).unwrap();
        let error = pattern
            .replace_all(&text, &pattern.replacement("").unwrap())
            .unwrap_err();
        let expected = format!(
            "the regular expression '{source}' needs too much work for a text of 20000 bytes"
        );
        assert_eq!(error.to_string(), expected);
    }
}

#[test]
fn without_backtracking_one_search_takes_a_step_for_each_byte() {
    let text = "x".repeat(100_000);
    for source in [r"\S+@\S+", "(x+x+)+y$", r"(?m)^(.*)(.*)\b-"] {
        let pattern = Pattern::new(source).unwrap();
        let mut matcher = pattern.matcher(&text);
        assert!(matcher.find().unwrap().is_none());
        assert!(
            (100_000..100_100).contains(&matcher.steps()),
            "{source}: {}",
            matcher.steps()
        );
    }
}

fn all_matches(source: &str, text: &str) -> Vec<std::ops::Range<usize>> {
    let pattern = Pattern::new(source).unwrap();
    let mut matcher = pattern.matcher(text);
    std::iter::from_fn(|| matcher.find().unwrap())
        .map(|found| found.range())
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_pattern_and_no_prefix_of_one_panics(
        source in r"(\(\?<?[=!>:]|\(\?[ixmU]\)|\\[12bGRQEpxu0]|\{1,2\}|&&|[()()\[\]|*+?^$.aé\\{}#-]|\PC){0,10}",
        text in "[aé\r\n]{0,6}",
    ) {
        for (end, _) in source.char_indices().chain([(source.len(), ' ')]) {
            let Ok(pattern) = Pattern::new(&source[..end]) else { continue };
            let same = pattern.replacement("$0").unwrap();
            prop_assert_eq!(&pattern.replace_all(&text, &same).unwrap(), &text);
            drop(pattern.replacement(&source));
        }
    }

    #[test]
    fn a_quoted_text_matches_itself(text in r"[\\Q.*()\[\]{}|1 #é-]{0,12}") {
        prop_assert_eq!(Pattern::new(&format!(r"(?x)\Q{text}\E")).unwrap().matches(&text), Ok(true));
    }

    #[test]
    fn both_engines_find_the_same_matches(
        source in r"(\(\?m\))?(([ab.]|\\s|\[\^a\]|\(a\|ab\))([*+?]\??|\{1,2\})?|[$^|]|\\[bB]){0,5}",
        text in "[ab é\n]{0,8}",
    ) {
        // the look-ahead always holds, and only the backtracker can run it
        prop_assert_eq!(all_matches(&source, &text), all_matches(&format!("(?!x)(?:{source})"), &text));
    }
}
