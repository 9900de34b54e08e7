//! One line of a plan: a word and `key=value` arguments. A reader takes arguments out, and what is
//! left over is an error.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use super::PlanError;
use super::key::{Form, Key, KeyWatcher};

/// Arguments by name. Names and values have no white space.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Args {
    values: BTreeMap<String, String>,
    watcher: KeyWatcher,
}

impl Args {
    /// No arguments.
    pub fn new() -> Args {
        Args::default()
    }

    /// Adds an argument.
    ///
    /// # Panics
    /// If `value` has white space.
    #[must_use]
    pub fn with(mut self, key: &str, value: impl fmt::Display) -> Args {
        let value = value.to_string();
        assert!(
            !value.contains(char::is_whitespace),
            "arguments of a plan have no white space: {value:?}"
        );
        self.values.insert(key.to_owned(), value);
        self
    }

    /// Adds an argument unless it has the default value.
    #[must_use]
    pub(crate) fn unless<T: fmt::Display + PartialEq>(self, key: &str, value: T, usual: T) -> Args {
        if value == usual {
            self
        } else {
            self.with(key, value)
        }
    }

    /// Removes an argument.
    #[must_use]
    pub fn without(mut self, key: &str) -> Args {
        self.values.remove(key);
        self
    }

    /// Tells `watcher` of every key that is asked for.
    #[must_use]
    pub(crate) fn watched(self, watcher: &KeyWatcher) -> Args {
        Args {
            watcher: watcher.clone(),
            ..self
        }
    }

    /// Whether there is an argument `key`.
    pub fn has(&self, key: &str) -> bool {
        self.values.contains_key(key)
    }

    /// The argument `key`.
    pub fn get<T: FromStr>(&self, key: &str) -> Result<T, PlanError> {
        self.watcher.note(|| Key {
            is_required: true,
            ..Key::new(key, Form::of::<T>())
        });

        let missing = || PlanError::new(format!("`{key}=` is missing")).expected(form::<T>());
        self.find(key)?.ok_or_else(missing)
    }

    /// The argument `key`, if there is one.
    pub fn find<T: FromStr>(&self, key: &str) -> Result<Option<T>, PlanError> {
        self.watcher.note(|| Key::new(key, Form::of::<T>()));

        let Some(value) = self.values.get(key) else {
            return Ok(None);
        };
        value.parse().map(Some).map_err(|_| {
            PlanError::new(format!("`{key}={value}` is invalid")).expected(form::<T>())
        })
    }

    /// Removes the argument `key` and returns it.
    pub fn take<T: FromStr>(&mut self, key: &str) -> Result<T, PlanError> {
        let value = self.get(key)?;
        self.values.remove(key);
        Ok(value)
    }

    /// Removes the argument `key` and returns it, or the default if there is none.
    pub(crate) fn take_or<T>(&mut self, key: &str, usual: T) -> Result<T, PlanError>
    where
        T: FromStr + fmt::Display,
    {
        self.watcher.note(|| Key {
            default: Some(usual.to_string()),
            ..Key::new(key, Form::of::<T>())
        });

        let value = self.find(key)?.unwrap_or(usual);
        self.values.remove(key);
        Ok(value)
    }

    /// As [`Args::take_or`], for an argument that is one of `words`.
    pub(crate) fn take_word<T>(&mut self, key: &str, usual: T, words: &[T]) -> Result<T, PlanError>
    where
        T: Copy + FromStr + fmt::Display,
    {
        self.watcher.note(|| Key {
            default: Some(usual.to_string()),
            ..Key::new(key, Form::one_of(words))
        });

        let Some(value) = self.values.remove(key) else {
            return Ok(usual);
        };

        value.parse().map_err(|_| {
            let known: Vec<String> = words.iter().map(T::to_string).collect();
            let what = format!("`{key}={value}` is invalid");
            PlanError::new(what).among(&value, known.iter().map(String::as_str))
        })
    }

    /// Which of `words` the argument `key` is.
    pub fn position(&self, key: &str, words: &[&str]) -> Result<usize, PlanError> {
        self.watcher.note(|| Key {
            is_required: true,
            ..Key::new(key, Form::one_of(words))
        });

        let value: String = self.get(key)?;
        words.iter().position(|word| *word == value).ok_or_else(|| {
            let what = format!("`{key}={value}` is invalid");
            PlanError::new(what).among(&value, words.iter().copied())
        })
    }

    /// Checks that the arguments are exactly those in `numbers` and `words`.
    pub fn check(&self, numbers: &[&str], words: &[(&str, &[&str])]) -> Result<(), PlanError> {
        let mut left = self.clone();
        for key in numbers {
            left.take::<i64>(key)?;
        }

        for (key, allowed) in words {
            left.position(key, allowed)?;
            left.values.remove(*key);
        }

        let mut known = numbers.to_vec();
        known.extend(words.iter().map(|(key, _)| *key));
        left.end(&known)
    }

    /// Checks that no argument is left. `known` are the possible keys.
    pub fn end(self, known: &[&str]) -> Result<(), PlanError> {
        match self.values.into_iter().next() {
            None => Ok(()),
            Some((key, value)) => {
                let what = format!("`{key}={value}` is not expected here");
                Err(PlanError::new(what).among(&key, known.iter().copied()))
            }
        }
    }

    /// All arguments, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }
}

/// A description of the text of a `T`.
fn form<T>() -> &'static str {
    Form::of::<T>().description()
}

impl<'a> FromIterator<&'a str> for Args {
    /// # Panics
    /// As [`Args::with`]. Only for constant tables.
    fn from_iter<I: IntoIterator<Item = &'a str>>(pairs: I) -> Args {
        let mut args = Args::new();
        for pair in pairs {
            let (key, value) = pair.split_once('=').expect("key=value");
            args = args.with(key, value);
        }
        args
    }
}

impl fmt::Display for Args {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (key, value) in self.iter() {
            write!(f, " {key}={value}")?;
        }
        Ok(())
    }
}

/// Splits a line into its word and arguments.
pub fn read_line(line: &str) -> Result<(&str, Args), PlanError> {
    let mut words = line.split_whitespace();
    let word = words.next().unwrap_or_default();

    let mut args = Args::new();
    for argument in words {
        let Some((key, value)) = argument.split_once('=') else {
            return Err(
                PlanError::new(format!("`{argument}` has no value")).expected("`key=value`")
            );
        };
        if args
            .values
            .insert(key.to_owned(), value.to_owned())
            .is_some()
        {
            return Err(PlanError::new(format!("`{key}=` is here twice")));
        }
    }

    Ok((word, args))
}
