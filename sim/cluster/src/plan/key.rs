//! The keys that the reader of a line asks for. The reader is the only description of a line's
//! format, so messages and the manual learn the format by watching it.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

/// An argument that a line may have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Key {
    /// The text before `=`.
    pub name: String,
    /// What its value looks like.
    pub form: Form,
    /// Whether the reader fails without it.
    pub is_required: bool,
    /// Its value if the line leaves it out.
    pub default: Option<String>,
}

/// What the value of an argument looks like.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Form {
    /// A whole number, 0 or more.
    Unsigned,
    /// Any whole number.
    Signed,
    /// `true` or `false`.
    Boolean,
    /// Any word.
    Word,
    /// One of these words.
    OneOf(Vec<String>),
}

impl Key {
    /// An optional argument without a default.
    pub(super) fn new(name: &str, form: Form) -> Key {
        Key {
            name: name.to_owned(),
            form,
            is_required: false,
            default: None,
        }
    }

    /// A value of its form.
    pub(crate) fn example(&self) -> &str {
        match &self.form {
            Form::Boolean => "false",
            Form::OneOf(words) => words.first().map_or("", String::as_str),
            Form::Unsigned | Form::Signed | Form::Word => "1",
        }
    }
}

impl fmt::Display for Key {
    /// `us=N`, `end=close|kill`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        match &self.form {
            Form::Unsigned | Form::Signed => write!(f, "{name}=N"),
            Form::Boolean => write!(f, "{name}=true|false"),
            Form::Word => write!(f, "{name}=WORD"),
            Form::OneOf(words) => write!(f, "{name}={}", words.join("|")),
        }
    }
}

impl Form {
    /// The form of the text of a `T`.
    pub(super) fn of<T>() -> Form {
        match std::any::type_name::<T>() {
            "u64" | "u32" | "u16" | "u8" | "usize" => Form::Unsigned,
            "i64" | "i32" | "i16" => Form::Signed,
            "bool" => Form::Boolean,
            _ => Form::Word,
        }
    }

    /// The form of an argument that is one of `words`.
    pub(super) fn one_of(words: &[impl fmt::Display]) -> Form {
        Form::OneOf(words.iter().map(ToString::to_string).collect())
    }

    /// What a message says is expected.
    pub(super) fn description(&self) -> &'static str {
        match self {
            Form::Unsigned => "a whole number, 0 or more",
            Form::Signed => "a whole number",
            Form::Boolean => "true or false",
            Form::Word | Form::OneOf(_) => "a word",
        }
    }
}

/// Collects the keys that a reader asks for. Clones share the list, and the default collects
/// nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeyWatcher(Option<Arc<Mutex<Vec<Key>>>>);

impl KeyWatcher {
    /// A watcher that collects.
    pub fn new() -> KeyWatcher {
        KeyWatcher(Some(Arc::default()))
    }

    /// The keys so far, in the order in which they were first asked for.
    pub fn keys(&self) -> Vec<Key> {
        match &self.0 {
            Some(keys) => keys.lock().unwrap_or_else(PoisonError::into_inner).clone(),
            None => Vec::new(),
        }
    }

    /// Adds a key. Of several descriptions of one key the first counts, but a later one may tell
    /// which words it takes.
    pub(super) fn note(&self, key: impl FnOnce() -> Key) {
        let Some(keys) = &self.0 else {
            return;
        };

        let key = key();
        let mut keys = keys.lock().unwrap_or_else(PoisonError::into_inner);
        match keys.iter_mut().find(|known| known.name == key.name) {
            Some(known) if known.form == Form::Word => known.form = key.form,
            Some(_) => {}
            None => keys.push(key),
        }
    }
}

/// Watching does not change the value of the arguments that are watched.
impl PartialEq for KeyWatcher {
    fn eq(&self, _: &KeyWatcher) -> bool {
        true
    }
}

impl Eq for KeyWatcher {}
