//! JSON in each syntax. Standard JSON must mean the same as it does to `serde_json`.

use milena_text::json::{Error, Escapes, Json, Reader, Syntax, push_string};
use serde_json::Value;

/// The limit of `serde_json`.
const DEPTH_MAX: usize = 127;
const SYNTAXES: [Syntax; 4] = [
    Syntax::Standard,
    Syntax::Comments,
    Syntax::Lenient,
    Syntax::Unchecked,
];

pub fn run(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else {
        for syntax in SYNTAXES {
            _ = skip(input, syntax);
        }
        return;
    };

    let standard = Json::parse(text, Syntax::Standard, DEPTH_MAX);
    match (&standard, serde_json::from_str::<Value>(text)) {
        (Ok(ours), Ok(theirs)) => assert_eq!(to_value(ours), theirs),
        // We keep the digits of a number that is too large for a double.
        (Ok(_), Err(error)) => assert!(
            error.to_string().starts_with("number out of range"),
            "{error}"
        ),
        (Err(error), Ok(_)) => panic!("only serde_json accepts it: {error:?}"),
        (Err(_), Err(_)) => {}
    }

    for syntax in SYNTAXES {
        let parsed = Json::parse(text, syntax, DEPTH_MAX);
        if standard.is_ok() {
            assert_eq!(parsed, standard, "{syntax:?}");
        }

        // `Unchecked` does not look at the escapes of a string that it skips.
        let skipped = skip(input, syntax);
        if syntax != Syntax::Unchecked || parsed.is_ok() {
            assert_eq!(skipped.as_ref().err(), parsed.as_ref().err(), "{syntax:?}");
        }

        if let Ok(json) = parsed {
            for written in [json.to_string(), json.to_text()] {
                assert_eq!(
                    Json::parse(&written, syntax, DEPTH_MAX).as_ref(),
                    Ok(&json),
                    "{syntax:?}"
                );
            }
        }
    }

    for escapes in [Escapes::Required, Escapes::Surrogates, Escapes::Controls] {
        let mut quoted = String::new();
        push_string(text, escapes, &mut quoted);
        assert_eq!(
            serde_json::from_str::<String>(&quoted).unwrap(),
            text,
            "{escapes:?}"
        );
    }
}

fn skip(input: &[u8], syntax: Syntax) -> Result<(), Error> {
    let mut reader = Reader::new(input, syntax, DEPTH_MAX);
    reader.skip()?;
    reader.end()
}

fn to_value(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Boolean(flag) => Value::Bool(*flag),
        Json::Number(digits) => serde_json::from_str(digits).unwrap(),
        Json::String(text) => Value::from(&**text),
        Json::Array(items) => items.iter().map(to_value).collect(),
        Json::Object(members) => members
            .iter()
            .map(|(key, value)| (&**key, to_value(value)))
            .collect(),
    }
}
