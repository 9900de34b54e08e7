//! Keeps the passwords that a configuration spells out from a task's errors. An error outlives its
//! configuration, so its readers cannot know which words were passwords.

use std::cmp::Reverse;

use milena_connect_api::{Config, Key, KeyType};
use milena_text::secret::{self, HIDDEN};

/// Shorter values occur in messages by chance.
const BYTES_MIN: usize = 4;

/// The longest comes first.
#[derive(Default)]
pub(super) struct Passwords(Vec<String>);

impl Passwords {
    pub fn of(config: &Config, keys: &[Key]) -> Passwords {
        let mut found = Vec::new();
        for (name, value) in &config.0 {
            let is_declared = keys
                .iter()
                .any(|key| key.name == name && key.kind == KeyType::Password);
            let is_flag = value == "true" || value == "false";
            if (is_declared || secret::is_secret_name(name) || name.ends_with(".key")) && !is_flag {
                found.push(value.trim());
            }
            found.extend(secret::embedded(value));
        }

        // A provider's variable is shown in place of its value.
        found.retain(|password| password.len() >= BYTES_MIN && !password.contains("${"));
        found.sort_by_key(|password| Reverse(password.len()));
        Passwords(found.into_iter().map(str::to_owned).collect())
    }

    pub fn hide(&self, mut text: String) -> String {
        for password in &self.0 {
            text = hide_word(&text, password);
        }
        text
    }
}

/// A plain word such as `shop` leaves the name `shop_orders` readable.
fn hide_word(text: &str, word: &str) -> String {
    let may_be_part = word.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_in_word = |character: char| character.is_alphanumeric() || character == '_';

    let mut shown = String::new();
    let mut copied = 0;
    for (start, _) in text.match_indices(word) {
        let end = start + word.len();
        let is_part = text[..start].ends_with(is_in_word) || text[end..].starts_with(is_in_word);
        if !(is_part && may_be_part) {
            shown.extend([&text[copied..start], HIDDEN]);
            copied = end;
        }
    }
    shown + &text[copied..]
}
