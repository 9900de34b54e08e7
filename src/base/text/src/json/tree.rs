//! A JSON value as a tree that borrows from its text.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{self, Write};

use super::error::Error;
use super::escape::{Escapes, quote};
use super::reader::{Content, Reader, Syntax};

/// Up to this many members are searched one by one.
const FEW_MEMBERS: usize = 32;

/// A key and its value.
pub type Member<'a> = (Cow<'a, str>, Json<'a>);

/// A JSON value. It is displayed without white space, with [`Escapes::Required`].
#[derive(Clone, PartialEq, Debug)]
pub enum Json<'a> {
    /// `null`.
    Null,
    /// `true` or `false`.
    Boolean(bool),
    /// As it is spelled.
    Number(Cow<'a, str>),
    /// Without quotes and escapes.
    String(Cow<'a, str>),
    /// The items in their order.
    Array(Vec<Json<'a>>),
    /// The members in their order. No key occurs twice.
    Object(Vec<Member<'a>>),
}

impl<'a> Json<'a> {
    /// Reads a text that is one value, with at most `depth_max` levels of arrays and objects.
    pub fn parse(text: &'a str, syntax: Syntax, depth_max: usize) -> Result<Json<'a>, Error> {
        let mut reader = Reader::new(text.as_bytes(), syntax, depth_max);
        let json = read_value(&mut reader, text)?;
        reader.end()?;
        Ok(json)
    }

    /// Reads the value at the start of a text, and also returns what follows it.
    pub fn parse_first(
        text: &'a str,
        syntax: Syntax,
        depth_max: usize,
    ) -> Result<(Json<'a>, &'a str), Error> {
        let mut reader = Reader::new(text.as_bytes(), syntax, depth_max);
        let json = read_value(&mut reader, text)?;
        Ok((json, &text[reader.position()..]))
    }

    /// The members of an object; none for other values.
    #[inline]
    pub fn members(&self) -> &[Member<'a>] {
        if let Json::Object(members) = self {
            members
        } else {
            &[]
        }
    }

    /// The value of a member.
    #[inline]
    pub fn get(&self, key: &str) -> Option<&Json<'a>> {
        self.members()
            .iter()
            .find(|(name, _)| name == key)
            .map(|(_, value)| value)
    }

    /// A search for many keys. It is quickest if it is told the likely position of each.
    pub fn finder<'s>(&'s self) -> impl FnMut(usize, &str) -> Option<&'s Json<'a>> {
        let members = self.members();
        let mut index = BTreeMap::new();

        move |position, key| match members.get(position) {
            Some((name, value)) if name == key => Some(value),
            _ if members.len() <= FEW_MEMBERS => self.get(key),
            _ => {
                if index.is_empty() {
                    index.extend(members.iter().map(|(name, value)| (&**name, value)));
                }
                index.get(key).copied()
            }
        }
    }

    /// The content of a string.
    pub fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self {
            Some(text)
        } else {
            None
        }
    }

    /// A member that is a string.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.get(key)?.as_str()
    }

    /// A member that is an integer of 32 bits.
    pub fn int(&self, key: &str) -> Option<i32> {
        if let Json::Number(digits) = self.get(key)? {
            digits.parse().ok()
        } else {
            None
        }
    }

    /// Whether a member is `true`.
    pub fn is_true(&self, key: &str) -> bool {
        self.get(key) == Some(&Json::Boolean(true))
    }

    /// The type, for messages.
    pub fn kind(&self) -> &'static str {
        match self {
            Json::Null => "null",
            Json::Boolean(_) => "a boolean",
            Json::Number(_) => "a number",
            Json::String(_) => "a string",
            Json::Array(_) => "an array",
            Json::Object(_) => "an object",
        }
    }

    /// The text that Kafka's converters write: without white space, with [`Escapes::Surrogates`].
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        self.write(Escapes::Surrogates, &mut text)
            .expect("a string takes any text");
        text
    }

    /// The same value, free of the text that it was read from.
    pub fn into_owned(self) -> Json<'static> {
        let own = |text: Cow<str>| Cow::Owned(text.into_owned());
        match self {
            Json::Null => Json::Null,
            Json::Boolean(flag) => Json::Boolean(flag),
            Json::Number(digits) => Json::Number(own(digits)),
            Json::String(text) => Json::String(own(text)),
            Json::Array(items) => Json::Array(items.into_iter().map(Json::into_owned).collect()),
            Json::Object(members) => Json::Object(
                members
                    .into_iter()
                    .map(|(name, value)| (own(name), value.into_owned()))
                    .collect(),
            ),
        }
    }

    /// An object. A key that occurs again keeps its first place and gets its last value, as in a
    /// text.
    pub fn object(members: Vec<Member<'a>>) -> Json<'a> {
        let mut distinct = DistinctMembers::default();
        for (key, value) in members {
            distinct.set(key, value);
        }
        Json::Object(distinct.members)
    }

    /// An object whose first member is `type`, as in most schemas.
    pub fn of_type(name: &str) -> Json<'a> {
        Json::Object(vec![("type".into(), name.into())])
    }

    /// A schema's parameters as an object, if it has any.
    pub fn of_parameters(parameters: &[(String, String)]) -> Option<Json<'a>> {
        if parameters.is_empty() {
            return None;
        }

        let members = parameters
            .iter()
            .map(|(name, value)| (name.clone().into(), value.as_str().into()));
        Some(Json::Object(members.collect()))
    }

    /// Adds or replaces a member of an object.
    pub fn set(&mut self, key: &str, value: impl Into<Json<'a>>) {
        let Json::Object(members) = self else { return };
        match members.iter_mut().find(|(name, _)| name == key) {
            Some(member) => member.1 = value.into(),
            None => members.push((key.to_owned().into(), value.into())),
        }
    }

    /// The object with this member.
    pub fn with(mut self, key: &str, value: impl Into<Json<'a>>) -> Json<'a> {
        self.set(key, value);
        self
    }

    /// The object with this member, if there is a value.
    pub fn with_some(self, key: &str, value: Option<impl Into<Json<'a>>>) -> Json<'a> {
        if let Some(value) = value {
            self.with(key, value)
        } else {
            self
        }
    }

    fn write(&self, escapes: Escapes, out: &mut impl Write) -> fmt::Result {
        let comma = |index| if index == 0 { "" } else { "," };
        match self {
            Json::Null => out.write_str("null"),
            Json::Boolean(flag) => out.write_str(if *flag { "true" } else { "false" }),
            Json::Number(digits) => out.write_str(digits),
            Json::String(text) => quote(text, escapes, out),
            Json::Array(items) => {
                out.write_str("[")?;
                for (index, item) in items.iter().enumerate() {
                    out.write_str(comma(index))?;
                    item.write(escapes, out)?;
                }
                out.write_str("]")
            }
            Json::Object(members) => {
                out.write_str("{")?;
                for (index, (key, value)) in members.iter().enumerate() {
                    out.write_str(comma(index))?;
                    quote(key, escapes, out)?;
                    out.write_str(":")?;
                    value.write(escapes, out)?;
                }
                out.write_str("}")
            }
        }
    }
}

impl fmt::Display for Json<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(Escapes::Required, formatter)
    }
}

impl From<&str> for Json<'_> {
    fn from(text: &str) -> Self {
        Json::String(text.to_owned().into())
    }
}

impl From<i32> for Json<'_> {
    fn from(number: i32) -> Self {
        Json::Number(number.to_string().into())
    }
}

impl From<bool> for Json<'_> {
    fn from(flag: bool) -> Self {
        Json::Boolean(flag)
    }
}

/// `text` is what `reader` reads. Slices of it need no second check for UTF-8.
fn read_value<'a>(reader: &mut Reader<'a>, text: &'a str) -> Result<Json<'a>, Error> {
    let text_of = |content| match content {
        Content::Plain(range) => Cow::Borrowed(&text[range]),
        Content::Unescaped(unescaped) => Cow::Owned(unescaped),
    };

    match reader.peek() {
        b'"' => Ok(Json::String(text_of(reader.string_content()?))),
        b'[' => {
            let mut items = Vec::new();
            reader.open_array()?;
            while reader.next_item()? {
                items.push(read_value(reader, text)?);
            }
            Ok(Json::Array(items))
        }
        b'{' => {
            let mut distinct = DistinctMembers::default();
            reader.open_object()?;
            while let Some(key) = reader.next_key_content()? {
                distinct.set(text_of(key), read_value(reader, text)?);
            }
            Ok(Json::Object(distinct.members))
        }
        first => {
            let start = reader.position();
            reader.word()?;
            Ok(match first {
                b'n' => Json::Null,
                b't' | b'f' => Json::Boolean(first == b't'),
                _ => Json::Number(Cow::Borrowed(&text[start..reader.position()])),
            })
        }
    }
}

/// Collects the members of an object, without comparing each key of a large one with all others.
#[derive(Default)]
struct DistinctMembers<'a> {
    members: Vec<Member<'a>>,
    /// One bit for the length and last byte of each key. Most keys find theirs unset, and need no
    /// search.
    seen: u64,
    /// The positions of those after the first [`FEW_MEMBERS`].
    later_positions: BTreeMap<Cow<'a, str>, usize>,
}

impl<'a> DistinctMembers<'a> {
    #[inline]
    fn set(&mut self, key: Cow<'a, str>, value: Json<'a>) {
        let count = self.members.len();
        let last_byte = key.bytes().next_back().unwrap_or(0);
        let bit = 1 << ((key.len() * 7 + usize::from(last_byte)) % 64);
        let is_new = self.seen & bit == 0;
        self.seen |= bit;
        if is_new && count < FEW_MEMBERS {
            return self.members.push((key, value));
        }

        // A key that is not found gets the position `count`, behind all others.
        let mut first_members = self.members.iter().take(FEW_MEMBERS);
        let position = match first_members.position(|(other, _)| *other == key) {
            Some(position) => position,
            None if count < FEW_MEMBERS => count,
            None => *self.later_positions.entry(key.clone()).or_insert(count),
        };

        match self.members.get_mut(position) {
            Some(member) => member.1 = value,
            None => self.members.push((key, value)),
        }
    }
}
