//! What a statement, a view, or the body of a trigger or a routine uses.

use std::collections::BTreeSet;

use super::tokens::{Session, Token, tokens};
use super::words::Words;
use super::writes;
use crate::definition::TableName;

const WRITES: &[&str] = &["INSERT", "REPLACE", "UPDATE", "DELETE"];

/// Each set also has words that only look like its names, so the caller must look them up.
#[derive(Default, Debug)]
pub struct Usage {
    pub named: BTreeSet<TableName>,
    pub written: BTreeSet<TableName>,
    /// Functions and procedures, in lower case.
    pub called: BTreeSet<TableName>,
}

impl Usage {
    pub fn of_statement(text: &str, session: &Session) -> Usage {
        let mut usage = Usage::default();
        usage.read(text, session);
        usage
    }

    /// The catalog drops the escapes from the strings of a body, so a stray quote may hide what
    /// follows it. That is why the text after each semicolon is also read on its own.
    pub fn of_body(text: &str, session: &Session) -> Usage {
        let mut usage = Usage::of_statement(text, session);
        for statement in text.split(';') {
            usage.read(statement, session);
        }
        usage
    }

    fn read(&mut self, text: &str, session: &Session) {
        let (tokens, _) = tokens(text, session.sql_mode);
        let mut words = Words {
            tokens: &tokens,
            session,
        };

        while let [first, rest @ ..] = words.tokens {
            if words.is_at(WRITES) {
                self.written
                    .extend(writes::targets(words).unwrap_or_default());
            }
            if !matches!(first, Token::Word(_) | Token::QuotedName(_)) {
                words.tokens = rest;
                continue;
            }

            let follows_call = words.take(&["CALL"]);
            if let Some(name) = words.table() {
                if follows_call || words.take_sign('(') {
                    self.called.insert(name.clone().folded(true));
                }
                self.named.insert(name);
            }
        }
    }
}
