//! The reader and the writers beside `serde_json`, and what each syntax accepts beyond it.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::Value;

use super::*;

const DEPTH_MAX: usize = 20;
const SYNTAXES: [Syntax; 4] = [
    Syntax::Standard,
    Syntax::Comments,
    Syntax::Lenient,
    Syntax::Unchecked,
];

/// The value without white space, or the message.
fn outcome(text: &str, syntax: Syntax) -> String {
    match Json::parse(text, syntax, DEPTH_MAX) {
        Ok(json) => json.to_string(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn each_syntax_has_its_own_leniencies() {
    use Syntax::{Comments, Lenient, Standard, Unchecked};

    for (text, syntax, expected) in [
        ("[1 /* one */, // two\n 2] /* open", Comments, "[1,2]"),
        ("[1 /* one */]", Standard, "expected `,` or `]` at byte 4"),
        ("[1 / 2]", Comments, "expected `,` or `]` at byte 4"),
        ("[007, -01.50]", Lenient, "[007,-01.50]"),
        ("[007]", Standard, "expected a value at byte 2"),
        ("[1.]", Lenient, "expected a digit at byte 4"),
        ("[1.]", Standard, "expected a value at byte 2"),
        ("[1., 1-2]", Unchecked, "[1.,1-2]"),
        ("[-]", Unchecked, "expected a value at byte 2"),
        (r#""\ud83d\u0041\ude00""#, Lenient, "\"\u{fffd}A\u{fffd}\""),
        (r#""\ud83d""#, Standard, "expected an escape at byte 8"),
        (r#""\ud83d""#, Unchecked, "expected an escape at byte 9"),
        ("\"a\tb\"", Unchecked, r#""a\tb""#),
        (
            "\"a\tb\"",
            Lenient,
            "expected the end of the string at byte 3",
        ),
    ] {
        assert_eq!(outcome(text, syntax), expected, "{text} as {syntax:?}");
    }
}

#[test]
fn only_a_whole_word_ends_the_first_value() {
    let rest = |text| {
        Json::parse_first(text, Syntax::Standard, DEPTH_MAX)
            .map(|(_, rest)| rest)
            .ok()
    };
    assert_eq!(rest("1 x"), Some(" x"));
    assert_eq!(rest("[]x"), Some("x"));
    assert_eq!(rest("1x"), None);
    assert_eq!(rest("nullx"), None);
}

#[test]
fn a_shortcut_takes_a_plain_value_or_nothing() {
    let reader = |text: &'static str| Reader::new(text.as_bytes(), Syntax::Unchecked, DEPTH_MAX);

    for (text, expected) in [
        ("0,", (Some(0), 1)),
        ("905}", (Some(905), 3)),
        ("999999999999999999]", (Some(999_999_999_999_999_999), 18)),
        ("9999999999999999999]", (None, 0)),
        ("01,", (None, 0)),
        ("1.5,", (None, 0)),
        ("-1,", (None, 0)),
        ("12", (None, 0)),
        (",", (None, 0)),
    ] {
        let mut reader = reader(text);
        assert_eq!(
            (reader.plain_integer(), reader.position()),
            expected,
            "{text}"
        );
    }

    for (text, expected) in [
        (r#""paid","#, (Some(&b"paid"[..]), 6)),
        (r#""a\"b""#, (None, 0)),
        ("\"a\tb\"", (None, 0)),
        (r#""open"#, (None, 0)),
    ] {
        let mut reader = reader(text);
        assert_eq!(
            (reader.plain_string(), reader.position()),
            expected,
            "{text}"
        );
    }
}

#[test]
fn a_repeated_key_keeps_its_first_place_and_gets_its_last_value() {
    for count in [2, 100] {
        let members =
            |value: &str| Vec::from_iter((0..count).rev().map(|key| format!(r#""{key}":{value}"#)));
        let text = format!(
            "{{{},{}}}",
            members("1").join(","),
            members("2.50").join(",")
        );
        assert_eq!(
            outcome(&text, Syntax::Standard),
            format!("{{{}}}", members("2.50").join(","))
        );
    }
}

#[test]
fn nesting_stops_at_the_limit() {
    for (open, close) in [("[", "]"), (r#"{"a":"#, "}"), ("[[],", "]")] {
        let nested =
            |depth: usize| format!("{}{{}}{}", open.repeat(depth - 1), close.repeat(depth - 1));
        let problems = |text: String| {
            let parsed = Json::parse(&text, Syntax::Standard, DEPTH_MAX).map(drop);
            let skipped = Reader::new(text.as_bytes(), Syntax::Unchecked, DEPTH_MAX).skip();
            [parsed, skipped].map(|result| result.err().map(|error| error.problem))
        };
        assert_eq!(problems(nested(DEPTH_MAX)), [None; 2]);
        assert_eq!(problems(nested(DEPTH_MAX + 1)), [Some(Problem::TooDeep); 2]);
        assert_eq!(problems(nested(100_000)), [Some(Problem::TooDeep); 2]);
    }
}

#[test]
fn each_writer_has_its_own_escapes() {
    let text = "\"\\/\n\u{8}\u{1b}\u{7f}\u{85}£😀";
    for (escapes, expected) in [
        (Escapes::Required, "\\b\\u001B\u{7f}\u{85}£😀"),
        (Escapes::Surrogates, "\\b\\u001B\u{7f}\u{85}£\\uD83D\\uDE00"),
        (Escapes::Controls, r"\u0008\u001b\u007f\u0085£😀"),
    ] {
        let mut written = String::new();
        push_string(text, escapes, &mut written);
        assert_eq!(written, format!(r#""\"\\/\n{expected}""#));
    }
}

/// The next value, read as a caller without a tree does it. `None` if it is invalid.
fn pull(reader: &mut Reader<'_>) -> Option<Value> {
    match reader.peek() {
        b'"' => String::from_utf8(reader.string().ok()?.into_owned())
            .ok()
            .map(Value::String),
        b'[' => {
            let mut items = Vec::new();
            reader.open_array().ok()?;
            while reader.next_item().ok()? {
                items.push(pull(reader)?);
            }
            Some(Value::Array(items))
        }
        b'{' => {
            let mut members = serde_json::Map::new();
            reader.open_object().ok()?;
            while let Some(key) = reader.next_key().ok()? {
                members.insert(String::from_utf8(key.into_owned()).ok()?, pull(reader)?);
            }
            Some(Value::Object(members))
        }
        _ => {
            // The reader must have checked the word. Only its size may still be too much for
            // `serde_json`.
            let word = serde_json::from_slice(reader.word().ok()?);
            word.inspect_err(|error| assert!(error.to_string().contains("out of range"), "{error}"))
                .ok()
        }
    }
}

fn assert_agrees_with_serde_json(bytes: &[u8]) {
    let shown = bytes.escape_ascii();
    let expected = serde_json::from_slice::<Value>(bytes);
    if expected
        .as_ref()
        .is_err_and(|error| error.to_string().contains("out of range"))
    {
        return;
    }
    let expected = expected.ok();

    let mut reader = Reader::new(bytes, Syntax::Standard, DEPTH_MAX);
    let pulled = pull(&mut reader).filter(|_| reader.end().is_ok());
    assert_eq!(pulled, expected, "{shown}");

    for syntax in SYNTAXES {
        let skipped = Reader::new(bytes, syntax, DEPTH_MAX).raw();
        if expected.is_some() {
            assert_eq!(skipped, Ok(bytes.trim_ascii()), "{shown} as {syntax:?}");
        }

        let Ok(text) = str::from_utf8(bytes) else {
            continue;
        };
        match Json::parse(text, syntax, DEPTH_MAX) {
            Ok(json) if syntax == Syntax::Standard || expected.is_some() => {
                let written: Value = serde_json::from_str(&json.to_text()).unwrap();
                assert_eq!(Some(written), expected, "{shown} as {syntax:?}");
            }
            Ok(_) => {}
            Err(error) => assert!(
                expected.is_none() && text.is_char_boundary(error.at),
                "{shown}: {error}"
            ),
        }
    }
}

fn strings() -> impl Strategy<Value = String> {
    "[a-c !#\"\\\\/\u{0}-\u{1f}\u{7f}-\u{a3}€😀]{0,20}"
}

fn values() -> impl Strategy<Value = Value> {
    let scalars = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        strings().prop_map(Value::from),
    ];

    scalars.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::vec((strings(), inner), 0..4).prop_map(Value::from_iter),
        ]
    })
}

/// Pieces of JSON in any order, with some other bytes between them.
fn scraps() -> impl Strategy<Value = Vec<u8>> {
    let token =
        r#"[\[\]{}:,"\\ \t0/*é.eE+-]|"a"|"b":|true|null|[0-9]|"?\\u(00e9|d83d|DE00|\+123)"?"#;
    let piece = prop_oneof![9 => token.prop_map(String::into_bytes), 1 => any::<u8>().prop_map(|byte| vec![byte])];
    prop::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn whole_and_truncated_texts_are_read_as_by_serde_json(value in values(), is_pretty: bool) {
        let text = if is_pretty { format!("{value:#}") } else { value.to_string() };
        for length in 0..=text.len() {
            assert_agrees_with_serde_json(&text.as_bytes()[..length]);
        }
    }

    #[test]
    fn damaged_texts_are_read_as_by_serde_json(value in values(), place: prop::sample::Index, scraps in scraps()) {
        let mut bytes = value.to_string().into_bytes();
        let at = place.index(bytes.len());
        bytes.splice(at..=at, scraps);
        assert_agrees_with_serde_json(&bytes);
    }

    #[test]
    fn random_bytes_are_read_as_by_serde_json(all in prop::collection::vec(scraps(), 10)) {
        for bytes in all {
            assert_agrees_with_serde_json(&bytes);
        }
    }

    #[test]
    fn serde_json_reads_every_string_that_is_written(text in strings()) {
        for escapes in [Escapes::Required, Escapes::Surrogates, Escapes::Controls] {
            let mut written = Vec::new();
            write_string(&text, escapes, &mut written);
            prop_assert_eq!(&serde_json::from_slice::<String>(&written).unwrap(), &text);
        }
    }
}
