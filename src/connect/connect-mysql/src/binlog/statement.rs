//! What a statement in the log does, as far as its words tell. Pure.

/// Enough for a CREATE TABLE with the 4,096 columns that MySQL allows.
const MAX_TOKENS: usize = 100_000;

/// A table, or a whole database.
#[derive(Clone, PartialEq, Debug)]
pub struct Name {
    pub database: String,
    pub table: Option<String>,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Statement {
    Begin,
    Commit,
    /// Undoes rows that the log has before it. `is_end` is false for a savepoint.
    Rollback {
        is_end: bool,
    },
    /// A change of rows that the log has only as SQL.
    Write(Name),
    Truncate(Name),
    /// A change of a database, table, view or index. Of several tables, it names the first.
    Schema(Name),
    /// Anything else, such as a change of users. Its text may hold secrets.
    Other,
}

impl Statement {
    /// `database` is the default one of the statement's session.
    pub fn classify(text: &str, database: &str) -> Statement {
        let mut words = Words {
            tokens: &tokens(text),
            database,
        };

        match words.keyword().as_str() {
            "BEGIN" => Statement::Begin,
            "COMMIT" => Statement::Commit,
            "ROLLBACK" => Statement::Rollback {
                is_end: words.tokens.is_empty(),
            },
            "XA" => match words.keyword().as_str() {
                "START" => Statement::Begin,
                "ROLLBACK" => Statement::Rollback { is_end: true },
                _ => Statement::Other,
            },
            // The server logs the call of a stored function that writes as a SELECT.
            "INSERT" | "REPLACE" | "UPDATE" | "DELETE" | "WITH" | "SELECT" => {
                words.skip(&["LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK"]);
                words.skip(&["IGNORE", "INTO", "FROM"]);
                Statement::Write(words.table())
            }
            "TRUNCATE" => {
                words.skip(&["TABLE"]);
                Statement::Truncate(words.table())
            }
            "RENAME" if words.is_at("TABLE") || words.is_at("TABLES") => {
                words.skip_past("TO");
                Statement::Schema(words.table())
            }
            "CREATE" | "ALTER" | "DROP" => words.schema_change(),
            _ => Statement::Other,
        }
    }
}

enum Token {
    Word(String),
    Quoted(String),
    Sign(char),
}

struct Words<'a> {
    tokens: &'a [Token],
    database: &'a str,
}

impl Words<'_> {
    /// Takes a token. Returns it in capitals if it is a plain word.
    fn keyword(&mut self) -> String {
        match self.tokens.split_off_first() {
            Some(Token::Word(word)) => word.to_ascii_uppercase(),
            _ => String::new(),
        }
    }

    fn is_at(&self, keyword: &str) -> bool {
        matches!(self.tokens.first(), Some(Token::Word(word)) if word.eq_ignore_ascii_case(keyword))
    }

    fn skip(&mut self, keywords: &[&str]) {
        while keywords.iter().any(|keyword| self.is_at(keyword)) {
            self.tokens = &self.tokens[1..];
        }
    }

    /// Returns whether the keyword was found.
    fn skip_past(&mut self, keyword: &str) -> bool {
        while !self.tokens.is_empty() {
            if self.keyword() == keyword {
                return true;
            }
        }
        false
    }

    fn name(&mut self) -> String {
        match self.tokens.split_off_first() {
            Some(Token::Word(name) | Token::Quoted(name)) => name.clone(),
            _ => String::new(),
        }
    }

    fn table(&mut self) -> Name {
        let first = self.name();
        if let [Token::Sign('.'), rest @ ..] = self.tokens {
            self.tokens = rest;
            return Name {
                database: first,
                table: Some(self.name()),
            };
        }

        Name {
            database: self.database.to_owned(),
            table: Some(first),
        }
    }

    fn schema_change(&mut self) -> Statement {
        const CONDITION: &[&str] = &["IF", "NOT", "EXISTS"];

        self.skip(&["OR", "REPLACE", "UNIQUE", "FULLTEXT", "SPATIAL"]);
        match self.keyword().as_str() {
            "TABLE" | "TABLES" => {
                self.skip(CONDITION);
                let name = self.table();

                // A session that logs rows has a CREATE TABLE ... SELECT logged without its query.
                return if self.skip_past("SELECT") {
                    Statement::Write(name)
                } else {
                    Statement::Schema(name)
                };
            }
            "VIEW" => self.skip(CONDITION),
            "INDEX" => {
                self.skip_past("ON");
            }
            // The server logs a view with its algorithm and its definer first.
            "ALGORITHM" => {
                self.skip_past("VIEW");
            }
            "DATABASE" | "SCHEMA" => {
                self.skip(CONDITION);
                let options = ["DEFAULT", "CHARACTER", "CHARSET", "COLLATE", "READ"];
                let database = if options.iter().any(|option| self.is_at(option)) {
                    self.database.to_owned()
                } else {
                    self.name()
                };
                return Statement::Schema(Name {
                    database,
                    table: None,
                });
            }
            _ => return Statement::Other,
        }

        Statement::Schema(self.table())
    }
}

/// The first tokens, without comments and strings.
fn tokens(mut text: &str) -> Vec<Token> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '$') || !c.is_ascii();

    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next()
        && tokens.len() < MAX_TOKENS
    {
        if let Some(rest) = text.strip_prefix("/*!") {
            // The server runs what such a comment has after the number of a version.
            text = rest.trim_start_matches(|c: char| c.is_ascii_digit());
        } else if let Some(rest) = text.strip_prefix("*/") {
            text = rest;
        } else if let Some(comment) = text.strip_prefix("/*") {
            text = comment.split_once("*/").map_or("", |(_, rest)| rest);
        } else if first == '#' || text.starts_with("--") {
            text = text.split_once('\n').map_or("", |(_, rest)| rest);
        } else if matches!(first, '`' | '"') {
            let (name, rest) = unquote(text, first);
            tokens.push(Token::Quoted(name));
            text = rest;
        } else if first == '\'' {
            text = after_string(&text[1..]);
        } else if is_word(first) {
            let (word, rest) = text.split_at(text.find(|c| !is_word(c)).unwrap_or(text.len()));
            tokens.push(Token::Word(word.to_owned()));
            text = rest;
        } else {
            if !first.is_whitespace() {
                tokens.push(Token::Sign(first));
            }
            text = &text[1..];
        }
    }

    tokens
}

/// What follows the quote that ends a string.
fn after_string(inside: &str) -> &str {
    let mut characters = inside.chars();
    while let Some(c) = characters.next() {
        match c {
            '\'' => break,
            '\\' => {
                characters.next();
            }
            _ => {}
        }
    }
    characters.as_str()
}

/// Splits `text` after the name at its start. Two quotes within the name stand for one.
fn unquote(mut text: &str, quote: char) -> (String, &str) {
    let mut parts = Vec::new();
    while let Some(inside) = text.strip_prefix(quote) {
        let (part, rest) = inside.split_once(quote).unwrap_or((inside, ""));
        parts.push(part);
        text = rest;
    }
    (parts.join(&quote.to_string()), text)
}
