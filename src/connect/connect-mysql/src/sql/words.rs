//! A cursor over tokens. What stands in parentheses counts as one item.

use super::tokens::{Session, Token};
use crate::definition::TableName;

#[derive(Clone, Copy)]
pub struct Words<'a> {
    pub tokens: &'a [Token],
    pub session: &'a Session,
}

impl<'a> Words<'a> {
    pub fn is_empty(&self) -> bool {
        self.tokens.is_empty()
    }

    /// Takes an item. Returns it in capitals if it is a plain word.
    pub fn keyword(&mut self) -> String {
        if self.group().is_some() {
            return String::new();
        }

        // Even a reserved word is a name beside a dot.
        match self.tokens.split_off_first() {
            Some(Token::Sign('.')) => {
                self.name();
                String::new()
            }
            Some(Token::Word(word)) => word.to_ascii_uppercase(),
            _ => String::new(),
        }
    }

    pub fn is_at(&self, keywords: &[&str]) -> bool {
        let Some(Token::Word(word)) = self.tokens.first() else {
            return false;
        };
        keywords
            .iter()
            .any(|keyword| word.eq_ignore_ascii_case(keyword))
    }

    /// Takes the next word if it is one of `keywords`.
    pub fn take(&mut self, keywords: &[&str]) -> bool {
        self.is_at(keywords) && self.tokens.split_off_first().is_some()
    }

    pub fn take_sign(&mut self, sign: char) -> bool {
        self.tokens.first() == Some(&Token::Sign(sign)) && self.tokens.split_off_first().is_some()
    }

    pub fn skip(&mut self, keywords: &[&str]) {
        while self.take(keywords) {}
    }

    /// Takes the items before the first of `keywords`, or all.
    pub fn until(&mut self, keywords: &[&str]) -> Words<'a> {
        self.take_items(|rest| rest.is_at(keywords))
    }

    /// The parts between commas.
    pub fn list(mut self) -> Vec<Words<'a>> {
        let mut parts = Vec::new();
        while !self.is_empty() {
            parts.push(self.take_items(|rest| rest.tokens[0] == Token::Sign(',')));
            self.take_sign(',');
        }
        parts
    }

    fn take_items(&mut self, is_end: impl Fn(&Words<'a>) -> bool) -> Words<'a> {
        let all = self.tokens;
        while !self.is_empty() && !is_end(self) {
            self.keyword();
        }

        let tokens = &all[..all.len() - self.tokens.len()];
        Words { tokens, ..*self }
    }

    /// Takes a pair of parentheses, and returns what is between them.
    pub fn group(&mut self) -> Option<Words<'a>> {
        if !self.take_sign('(') {
            return None;
        }

        let mut depth = 1;
        let end = self.tokens.iter().position(|token| {
            match token {
                Token::Sign('(') => depth += 1,
                Token::Sign(')') => depth -= 1,
                _ => {}
            }
            depth == 0
        });
        let tokens = self.tokens.split_off(..end.unwrap_or(self.tokens.len()))?;
        self.take_sign(')');
        Some(Words { tokens, ..*self })
    }

    pub fn name(&mut self) -> Option<String> {
        // Debezium's history does not tell whether double quotes stand around names.
        let [
            Token::Word(name) | Token::QuotedName(name) | Token::Text(name),
            rest @ ..,
        ] = self.tokens
        else {
            return None;
        };
        self.tokens = rest;
        Some(name.clone())
    }

    /// The name of a database, a table or an alias, as the server compares it.
    pub fn folded_name(&mut self) -> Option<String> {
        let name = self.name()?;
        Some(if self.session.folds_names {
            name.to_lowercase()
        } else {
            name
        })
    }

    pub fn table(&mut self) -> Option<TableName> {
        let first = self.name()?;
        let table = if self.take_sign('.')
            && let Some(second) = self.name()
        {
            TableName::new(&first, &second)
        } else {
            TableName::new(&self.session.database, &first)
        };
        Some(table.folded(self.session.folds_names))
    }
}
