//! The values of a message as a tree, either from Kafka's own classes (`tests/data/golden/Golden.java`)
//! or from the derived `Debug` output of Milena's structs. Neither uses the tested code, which
//! encodes and decodes bytes.

use std::fmt::Debug;

/// A value.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// A number, text, bytes or null, written as in the golden file.
    One(String),
    Array(Vec<Value>),
    Struct(Vec<(String, Value)>),
}

/// The field names of a struct and its inner structs, in the order of the definition.
pub struct Names(Vec<(String, Names)>);

/// Kafka has `errorCode` and Milena `error_code`. No two fields differ only in this way.
fn same_spelling(name: &str) -> String {
    name.replace('_', "").to_ascii_lowercase()
}

/// The name of the field for unknown tags, which a struct has only if it has such tags.
pub const UNKNOWN_TAGS: &str = "unknowntaggedfields";

/// Parses names such as `{errorCode,topics{name}}`.
pub fn names(text: &str) -> Names {
    let mut reader = Reader(text);
    let names = reader.names();
    assert!(reader.0.is_empty(), "left over: {}", reader.0);
    names
}

/// Parses a value from the golden file, where fields have no names. They are taken from `names`.
pub fn expected(text: &str, names: &Names) -> Value {
    let mut reader = Reader(text);
    let value = reader.expected(names);
    assert!(reader.0.is_empty(), "left over: {}", reader.0);
    value
}

/// Parses the `Debug` output of a message.
pub fn actual(message: &impl Debug) -> Value {
    let text = format!("{message:?}");
    let mut reader = Reader(&text);
    let value = reader.actual();
    assert!(reader.0.is_empty(), "left over: {}", reader.0);
    value
}

/// Adds one line for every difference to `found`, and returns the number of equal values.
pub fn differences(path: &str, expected: &Value, actual: &Value, found: &mut Vec<String>) -> usize {
    match (expected, actual) {
        (Value::Struct(expected), Value::Struct(actual)) => {
            let names = |of: &[(String, Value)]| {
                of.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>()
            };
            if names(expected) != names(actual) {
                found.push(format!(
                    "{path}: Kafka has the fields {:?}, Milena {:?}",
                    names(expected),
                    names(actual)
                ));
            }

            let both = expected.iter().filter_map(|(name, expected)| {
                actual
                    .iter()
                    .find(|(actual, _)| actual == name)
                    .map(|(_, actual)| (name, expected, actual))
            });
            both.map(|(name, expected, actual)| {
                differences(&format!("{path}.{name}"), expected, actual, found)
            })
            .sum()
        }
        (Value::Array(expected), Value::Array(actual)) if expected.len() == actual.len() => {
            let pairs = expected.iter().zip(actual).enumerate();
            pairs
                .map(|(i, (expected, actual))| {
                    differences(&format!("{path}[{i}]"), expected, actual, found)
                })
                .sum()
        }
        (Value::One(expected), Value::One(actual)) if expected == actual => 1,
        _ => {
            found.push(format!("{path}: Kafka has {expected:?}, Milena {actual:?}"));
            0
        }
    }
}

/// The rest of a text.
struct Reader<'a>(&'a str);

impl<'a> Reader<'a> {
    fn skip(&mut self, what: &str) -> bool {
        let rest = self.0.strip_prefix(what);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    fn expect(&mut self, what: &str) {
        assert!(self.skip(what), "{what:?} expected: {:.80}", self.0);
    }

    fn until(&mut self, is_end: impl Fn(char) -> bool) -> &'a str {
        let (taken, rest) = self.0.split_at(self.0.find(is_end).unwrap_or(self.0.len()));
        self.0 = rest;
        taken
    }

    fn list<T>(
        &mut self,
        end: &str,
        separator: &str,
        mut one: impl FnMut(&mut Self) -> T,
    ) -> Vec<T> {
        let mut all = Vec::new();
        while !self.skip(end) {
            if !all.is_empty() {
                self.expect(separator);
            }
            all.push(one(self));
        }
        all
    }

    fn names(&mut self) -> Names {
        self.expect("{");
        Names(self.list("}", ",", |reader| {
            let name = same_spelling(reader.until(|c| !c.is_ascii_alphanumeric()));
            let inner = if reader.0.starts_with('{') {
                reader.names()
            } else {
                Names(Vec::new())
            };
            (name, inner)
        }))
    }

    fn expected(&mut self, names: &Names) -> Value {
        if self.skip("[") {
            return Value::Array(self.list("]", ",", |reader| reader.expected(names)));
        }
        if self.skip("'") {
            let text = self.until(|c| c == '\'');
            self.expect("'");
            return Value::One(format!("'{text}'"));
        }
        if !self.skip("{") {
            return Value::One(self.until(|c| ",]}".contains(c)).to_owned());
        }

        let mut names = names.0.iter();
        let mut tags = Vec::new();
        let fields = self.list("}", ",", |reader| {
            if reader.0.starts_with('#') {
                tags.push(Value::One(reader.until(|c| ",}".contains(c)).to_owned()));
                return None;
            }
            let (name, inner) = names.next().expect("a name for every field");
            Some((name.clone(), reader.expected(inner)))
        });

        assert!(names.next().is_none(), "a field for every name");
        with_tags(fields.into_iter().flatten().collect(), tags)
    }

    fn actual(&mut self) -> Value {
        if self.skip("[") {
            return Value::Array(self.list("]", ", ", Self::actual));
        }
        if self.skip("\"") {
            let text = String::from_utf8(self.quoted()).expect("text");
            return Value::One(format!("'{text}'"));
        }

        if self.skip("b\"") {
            return Value::One(
                self.quoted()
                    .iter()
                    .fold("x".to_owned(), |hex, byte| hex + &format!("{byte:02x}")),
            );
        }

        let word = self.until(|c| ", ]}()".contains(c));
        if self.skip("(") {
            let inner = self.actual();
            self.expect(")");
            return inner;
        }

        if !self.skip(" { ") {
            let bits = |number: f64| format!("d{:x}", number.to_bits());
            return match word {
                "None" => Value::One("~".into()),
                _ if word.contains('.') => Value::One(bits(word.parse().expect("a number"))),
                // a struct without fields
                _ if word.starts_with(|c: char| c.is_ascii_uppercase())
                    && word.len() != UUID_LEN =>
                {
                    Value::Struct(Vec::new())
                }
                _ => Value::One(word.into()),
            };
        }

        let mut fields = self.list(" }", ", ", |reader| {
            let name = same_spelling(reader.until(|c| c == ':'));
            reader.expect(": ");
            (name, reader.actual())
        });

        match (word, &mut fields[..]) {
            ("Records", [(_, content)]) => content.clone(),
            ("TaggedField", [(_, Value::One(tag)), (_, Value::One(data))]) => {
                Value::One(format!("#{tag}:{}", &data[1..]))
            }
            _ => match fields.pop_if(|(name, _)| name == UNKNOWN_TAGS) {
                Some((_, Value::Array(tags))) => with_tags(fields, tags),
                _ => Value::Struct(fields),
            },
        }
    }

    /// Parses the rest of a quoted string.
    fn quoted(&mut self) -> Vec<u8> {
        let mut bytes = Vec::new();
        loop {
            bytes.extend_from_slice(self.until(|c| c == '"' || c == '\\').as_bytes());
            if self.skip("\"") {
                return bytes;
            }

            if self.skip("\\x") {
                let (hex, rest) = self.0.split_at(2);
                bytes.push(u8::from_str_radix(hex, 16).expect("hex"));
                self.0 = rest;
                continue;
            }

            let escapes = [
                ("\\n", b'\n'),
                ("\\r", b'\r'),
                ("\\t", b'\t'),
                ("\\0", 0),
                ("\\\"", b'"'),
                ("\\\\", b'\\'),
            ];
            let known = escapes.iter().find(|(escape, _)| self.skip(escape));
            bytes.push(
                known
                    .unwrap_or_else(|| panic!("no such escape: {:.9}", self.0))
                    .1,
            );
        }
    }
}

/// The length of a UUID as text.
const UUID_LEN: usize = 22;

fn with_tags(mut fields: Vec<(String, Value)>, tags: Vec<Value>) -> Value {
    if !tags.is_empty() {
        fields.push((UNKNOWN_TAGS.into(), Value::Array(tags)));
    }
    Value::Struct(fields)
}
