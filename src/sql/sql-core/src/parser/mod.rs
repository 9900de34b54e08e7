//! Reads scripts: a lexer, the replacement of variables, and recursive descent over the tokens.

mod cursor;
mod expr;
mod lexer;
mod query;
mod statement;
mod types;
mod variables;

use std::collections::BTreeMap;

use cursor::Parser;
use lexer::{Lexer, Token};
pub(crate) use types::simple_type;
use variables::Variables;

use crate::ast::{Expr, Statement};
use crate::{Position, SqlError, SqlType};

/// The longest script. Variables may add as much again.
pub const MAX_SCRIPT_BYTES: usize = 4 << 20;
/// The most words and symbols in one statement.
pub const MAX_TOKENS: usize = 100_000;
/// The deepest nesting of an expression or a type. Each operator of a chain but `AND` and `OR` adds
/// a level.
pub const MAX_DEPTH: usize = 100;

/// What earlier statements have defined.
#[derive(Clone, Debug, Default)]
pub struct Context {
    /// The values of `DEFINE`; the case of their names does not count.
    pub variables: BTreeMap<String, String>,
    /// The types of `CREATE TYPE`, by the [`text`](crate::ast::Name::text) of their names.
    pub types: BTreeMap<String, SqlType>,
}

/// A statement of a script.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// Its syntax tree.
    pub statement: Statement,
    /// As it was written, from its first word to its `;`.
    pub text: String,
    /// The same with the variables replaced.
    pub expanded: String,
    /// Where it starts.
    pub at: Position,
}

fn text_of<'a>(script: &'a str, tokens: &[Token]) -> Option<&'a str> {
    script.get(tokens.first()?.span.start..tokens.last()?.span.end)
}

/// Reads all statements of a script; the last `;` is optional.
///
/// Variables and types that the script defines or drops count for its later statements.
///
/// # Errors
/// The first mistake, or a limit that the script exceeds.
pub fn parse(script: &str, context: &Context) -> Result<Vec<Parsed>, SqlError> {
    let mut variables = Variables::new(&context.variables);
    let mut types = context.types.clone();
    let mut lexer = Lexer::new(script)?;
    let mut statements = Vec::new();
    loop {
        let tokens = lexer.statement()?;
        let Some(text) = text_of(script, &tokens) else {
            return Ok(statements);
        };

        let at = tokens[0].at;
        let (expanded, tokens) = variables.expand(script, tokens)?;
        let statement =
            Parser::new(&expanded, tokens, lexer.position(), &types).whole(Parser::statement)?;
        match &statement {
            Statement::Define { name, value } => variables.set(name, Some(value)),
            Statement::Undefine { name } => variables.set(name, None),
            Statement::CreateType { name, ty, .. } => {
                types.entry(name.text.clone()).or_insert_with(|| ty.clone());
            }
            Statement::DropType { name, .. } => drop(types.remove(&name.text)),
            _ => {}
        }

        statements.push(Parsed {
            statement,
            text: text.to_owned(),
            expanded,
            at,
        });
    }
}

/// The texts of a script's statements, without parsing them.
///
/// # Errors
/// An open quote or comment, or a limit that the script exceeds.
pub fn split(script: &str) -> Result<Vec<&str>, SqlError> {
    let mut lexer = Lexer::new(script)?;
    let mut texts = Vec::new();
    while let Some(text) = text_of(script, &lexer.statement()?) {
        texts.push(text);
    }
    Ok(texts)
}

/// Whether the text ends with a `;` that is outside of quotes and comments.
pub fn is_complete(text: &str) -> bool {
    split(text).is_ok_and(|texts| texts.last().is_some_and(|last| last.ends_with(';')))
}

fn parse_part<T>(
    text: &str,
    context: &Context,
    rule: impl FnOnce(&mut Parser<'_>) -> Result<T, SqlError>,
) -> Result<T, SqlError> {
    let mut lexer = Lexer::new(text)?;
    let (expanded, tokens) = Variables::new(&context.variables).expand(text, lexer.statement()?)?;
    let end = lexer.position();
    if let Some(extra) = lexer.statement()?.first() {
        return Err(SqlError::new(extra.at, "Unexpected text after ';'."));
    }
    Parser::new(&expanded, tokens, end, &context.types).whole(rule)
}

/// Reads one expression.
///
/// # Errors
/// The first mistake.
pub fn parse_expression(text: &str, context: &Context) -> Result<Expr, SqlError> {
    parse_part(text, context, |parser| parser.expression())
}

/// Reads one type.
///
/// # Errors
/// The first mistake.
pub fn parse_type(text: &str, context: &Context) -> Result<SqlType, SqlError> {
    parse_part(text, context, |parser| parser.sql_type())
}

/// The milliseconds of a text such as `10 SECONDS`.
pub fn parse_duration(text: &str) -> Option<i64> {
    parse_part(text, &Context::default(), |parser| parser.duration()).ok()
}
