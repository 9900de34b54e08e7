//! A JSON document.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::convert::Infallible;

use milena_connect_api::Result;

use super::{Parser, tokens};

pub type Member<'a> = (Cow<'a, str>, Json<'a>);

/// Up to this many members are searched one by one.
pub const FEW_MEMBERS: usize = 32;

#[derive(Clone, PartialEq, Debug)]
pub enum Json<'a> {
    Null,
    Boolean(bool),
    /// As it is spelled.
    Number(Cow<'a, str>),
    String(Cow<'a, str>),
    Array(Vec<Json<'a>>),
    /// No key occurs twice.
    Object(Vec<Member<'a>>),
}

impl<'a> Json<'a> {
    pub fn parse(text: &'a str) -> Result<Json<'a>> {
        let mut parser = Parser::new(text);
        let json = parser.value(0)?;
        parser.end()?;
        Ok(json)
    }

    pub fn members(&self) -> &[Member<'a>] {
        if let Json::Object(members) = self { members } else { &[] }
    }

    pub fn get(&self, key: &str) -> Option<&Json<'a>> {
        self.members().iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// A search for many keys. It is quickest if it is told the likely position of each.
    pub fn finder<'s>(&'s self) -> impl FnMut(usize, &str) -> Option<&'s Json<'a>> {
        let (members, mut index) = (self.members(), BTreeMap::new());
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

    pub fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self { Some(text) } else { None }
    }

    pub fn text(&self, key: &str) -> Option<&str> {
        self.get(key)?.as_str()
    }

    pub fn int(&self, key: &str) -> Option<i32> {
        if let Json::Number(digits) = self.get(key)? { digits.parse().ok() } else { None }
    }

    pub fn is_true(&self, key: &str) -> bool {
        self.get(key) == Some(&Json::Boolean(true))
    }

    /// The type for messages.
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

    pub fn write(&self, out: &mut Vec<u8>) -> std::result::Result<(), Infallible> {
        match self {
            Json::Null => out.extend_from_slice(b"null"),
            Json::Boolean(flag) => out.extend_from_slice(if *flag { b"true" } else { b"false" }),
            Json::Number(digits) => out.extend_from_slice(digits.as_bytes()),
            Json::String(text) => tokens::string(text, out),
            Json::Array(items) => tokens::sequence(b"[]", items, out, Json::write)?,
            Json::Object(members) => tokens::sequence(b"{}", members, out, |(name, value), out| {
                tokens::string(name, out);
                out.push(b':');
                value.write(out)
            })?,
        }
        Ok(())
    }

    pub fn to_text(&self) -> String {
        let mut out = Vec::new();
        let Ok(()) = self.write(&mut out);
        String::from_utf8_lossy(&out).into_owned()
    }

    pub fn into_owned(self) -> Json<'static> {
        let own = |text: Cow<str>| Cow::Owned(text.into_owned());
        match self {
            Json::Null => Json::Null,
            Json::Boolean(flag) => Json::Boolean(flag),
            Json::Number(digits) => Json::Number(own(digits)),
            Json::String(text) => Json::String(own(text)),
            Json::Array(items) => Json::Array(items.into_iter().map(Json::into_owned).collect()),
            Json::Object(members) => Json::Object(
                members.into_iter().map(|(name, value)| (own(name), value.into_owned())).collect(),
            ),
        }
    }

    /// An object whose first member is `type`.
    pub fn of_type(name: &str) -> Json<'a> {
        Json::Object(vec![("type".into(), name.into())])
    }

    /// Adds or replaces a member of an object.
    pub fn set(&mut self, key: &str, value: impl Into<Json<'a>>) {
        let Json::Object(members) = self else { return };
        match members.iter_mut().find(|(name, _)| name == key) {
            Some(member) => member.1 = value.into(),
            None => members.push((key.to_owned().into(), value.into())),
        }
    }

    pub fn with(mut self, key: &str, value: impl Into<Json<'a>>) -> Json<'a> {
        self.set(key, value);
        self
    }

    pub fn with_some(self, key: &str, value: Option<impl Into<Json<'a>>>) -> Json<'a> {
        if let Some(value) = value { self.with(key, value) } else { self }
    }

    /// A schema's parameters as an object, if it has any.
    pub fn of_parameters(parameters: &[(String, String)]) -> Option<Json<'a>> {
        let members = parameters.iter().map(|(name, value)| (name.clone().into(), value.as_str().into()));
        (!parameters.is_empty()).then(|| Json::Object(members.collect()))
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
