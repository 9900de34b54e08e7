//! What a core receives and returns.

use bytes::Bytes;
use milena_access::{Grants, Need, SubjectUse};
use milena_http::{Method, Target};
use milena_types::Timestamp;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::error::{ApiError, Code, Result};
use crate::subject;

/// The key and value of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Entry {
    pub key: Bytes,
    pub value: Option<Bytes>,
}

impl Entry {
    pub fn put(key: &impl Serialize, value: &impl Serialize) -> Entry {
        Entry {
            key: to_json(key),
            value: Some(to_json(value)),
        }
    }

    pub fn tombstone(key: &impl Serialize) -> Entry {
        Entry {
            key: to_json(key),
            value: None,
        }
    }

    pub fn value<T: DeserializeOwned>(&self) -> std::result::Result<Option<T>, String> {
        self.value.as_deref().map(from_json).transpose()
    }
}

/// A reply that is valid once `records` are stored.
#[derive(Debug)]
pub(crate) struct Decision {
    pub records: Vec<Entry>,
    /// Without a body, the status is 204.
    pub reply: Option<Bytes>,
}

pub(crate) fn reply(body: &impl Serialize) -> Result<Decision> {
    store(Vec::new(), body)
}

pub(crate) fn store(records: Vec<Entry>, body: &impl Serialize) -> Result<Decision> {
    Ok(Decision {
        records,
        reply: Some(to_json(body)),
    })
}

pub(crate) fn to_json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value)
        .expect("all maps have text keys")
        .into()
}

/// Reads JSON in which a null field means the same as a missing one.
pub(crate) fn from_json<T: DeserializeOwned>(bytes: &[u8]) -> std::result::Result<T, String> {
    if let Ok(value) = serde_json::from_slice(bytes) {
        return Ok(value);
    }

    let mut value = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    remove_nulls(&mut value);
    serde_json::from_slice(&to_json(&value)).map_err(|error| error.to_string())
}

/// The recursion is safe, since the parser limits the depth to 128.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        _ => {}
    }
}

/// The fields of a struct.
pub(crate) fn fields(value: &impl Serialize) -> Map<String, Value> {
    serde_json::from_slice(&to_json(value)).expect("a struct is an object")
}

/// `old` with `changes` in place of its fields. Null removes a field.
pub(crate) fn patched<T: Serialize + DeserializeOwned>(
    old: &T,
    changes: Map<String, Value>,
) -> Result<T> {
    let mut all = fields(old);
    all.extend(changes);
    from_json(&to_json(&all)).map_err(invalid_body)
}

fn invalid_body(reason: String) -> ApiError {
    Code::BadRequest.with(format!("The request body is invalid: {reason}"))
}

/// A request.
pub(crate) struct Call {
    pub method: Method,
    pub target: Target,
    /// The context in the prefix `/contexts/NAME` of the path.
    pub context: Option<String>,
    pub now: Timestamp,
    /// What the user may do.
    pub grants: Grants,
    /// Whether a permission that was not asked about counts as denied.
    pub is_last_attempt: bool,
    body: Bytes,
}

impl Call {
    pub fn new(method: Method, target: &str, body: Bytes, now: Timestamp) -> Result<Call> {
        let target =
            Target::parse(target).ok_or_else(|| Code::BadRequest.with("The URL is not UTF-8"))?;
        let context = match target.segments()[..] {
            ["contexts", name, ..] => Some(subject::context_named(name)?),
            _ => None,
        };
        let method = if method == Method::HEAD {
            Method::GET
        } else {
            method
        };

        Ok(Call {
            method,
            target,
            context,
            now,
            grants: Grants::UNLIMITED,
            is_last_attempt: true,
            body,
        })
    }

    /// The path after the context prefix.
    pub fn path(&self) -> Vec<&str> {
        let prefix_length = if self.context.is_some() { 2 } else { 0 };
        self.target.segments().split_off(prefix_length)
    }

    /// The full name of the subject `name` in this request.
    pub fn subject(&self, name: &str) -> String {
        let context = self.context.as_deref().unwrap_or(subject::DEFAULT_CONTEXT);
        subject::within(context, name)
    }

    /// Whether the user may read the subject with this full name.
    pub fn may_read(&self, subject: &str) -> bool {
        self.grants.is_unlimited()
            || self
                .grants
                .allows(&Need::subject(SubjectUse::Read, subject))
    }

    pub fn flag(&self, name: &'static str) -> bool {
        self.target.flag(name)
    }

    /// A query parameter; empty if it is missing.
    pub fn text(&self, name: &'static str) -> &str {
        self.target.value(name).unwrap_or_default()
    }

    /// Whether the parameters `deleted` and `deletedOnly` select something that is, or is not,
    /// soft-deleted.
    pub fn shows(&self, is_deleted: bool) -> bool {
        if self.flag("deletedOnly") {
            is_deleted
        } else {
            !is_deleted || self.flag("deleted")
        }
    }

    pub fn body<T: DeserializeOwned>(&self) -> Result<T> {
        let byte_order_mark = "\u{feff}".as_bytes();
        let body = self
            .body
            .strip_prefix(byte_order_mark)
            .unwrap_or(&self.body);
        match body.trim_ascii() {
            [] => Err(Code::NoBody.with("The request needs a JSON object as its body")),
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, ..] | [_, 0, ..] => {
                Err(invalid_body("it looks like UTF-16; send UTF-8".to_owned()))
            }
            object @ [b'{', ..] => from_json(object).map_err(invalid_body),
            _ => Err(invalid_body("it is not a JSON object".to_owned())),
        }
    }

    /// Replies with the items that `offset` and `limit` select.
    pub fn page<T: Serialize>(&self, items: impl IntoIterator<Item = T>) -> Result<Decision> {
        // A number below 1 counts as a missing parameter.
        let positive = |name| match self.target.value(name).unwrap_or("0").parse::<i64>() {
            Ok(number) => Ok(usize::try_from(number).ok().filter(|number| *number > 0)),
            Err(_) => Err(Code::BadRequest.with(format!("The parameter '{name}' is not a number"))),
        };

        let offset = positive("offset")?.unwrap_or(0);
        let limit = positive("limit")?.unwrap_or(usize::MAX);
        let page: Vec<T> = items.into_iter().skip(offset).take(limit).collect();
        reply(&page)
    }

    pub fn not_found(&self) -> ApiError {
        Code::NotFound.with(format!(
            "HTTP 404 Not Found: {} /{}",
            self.method,
            self.path().join("/")
        ))
    }

    pub fn not_allowed(&self) -> ApiError {
        Code::MethodNotAllowed.with(format!("HTTP 405 Method Not Allowed: {}", self.method))
    }
}

/// The version number that stands for the latest version.
pub(crate) const LATEST: i32 = -1;

/// A version in a path.
pub(crate) fn version_number(text: &str) -> Result<i32> {
    match text.trim().parse() {
        Ok(number @ (LATEST | 1..)) => Ok(number),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(LATEST),
        _ => Err(Code::InvalidVersion.with(format!(
            "'{text}' is not a valid version id: use a number from 1 to {} or \"latest\"",
            i32::MAX
        ))),
    }
}
