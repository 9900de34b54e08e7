//! The grammar of types.

use super::cursor::{Parser, Result, check_unique};
use super::lexer::Kind;
use crate::{MAX_PRECISION, SqlError, SqlType};

const SIMPLE: [(&str, SqlType); 11] = [
    ("BOOLEAN", SqlType::Boolean),
    ("INT", SqlType::Int),
    ("INTEGER", SqlType::Int),
    ("BIGINT", SqlType::BigInt),
    ("DOUBLE", SqlType::Double),
    ("STRING", SqlType::String),
    ("VARCHAR", SqlType::String),
    ("BYTES", SqlType::Bytes),
    ("DATE", SqlType::Date),
    ("TIME", SqlType::Time),
    ("TIMESTAMP", SqlType::Timestamp),
];

/// Types of other databases and of Java, with the nearest one here.
const FOREIGN: [(&str, &str); 9] = [
    ("LONG", "BIGINT"),
    ("FLOAT", "DOUBLE"),
    ("REAL", "DOUBLE"),
    ("TEXT", "STRING"),
    ("CHAR", "STRING"),
    ("BOOL", "BOOLEAN"),
    ("SMALLINT", "INT"),
    ("NUMERIC", "DECIMAL"),
    ("DATETIME", "TIMESTAMP"),
];

/// The built-in type without parameters that a word in upper case names.
pub(crate) fn simple_type(word: &str) -> Option<SqlType> {
    SIMPLE
        .into_iter()
        .find(|(name, _)| *name == word)
        .map(|(_, ty)| ty)
}

impl Parser<'_> {
    pub fn sql_type(&mut self) -> Result<SqlType> {
        let at = self.at();
        let ty = self.inner_type()?;
        let left = ty
            .weight()
            .and_then(|parts| self.type_parts_left.checked_sub(parts));
        self.type_parts_left =
            left.ok_or_else(|| SqlError::new(at, "This type is too large or too deep."))?;
        Ok(ty)
    }

    fn inner_type(&mut self) -> Result<SqlType> {
        self.nested(|parser| {
            let ty = parser.base_type()?;
            Ok(if parser.eat_quietly("ARRAY") {
                SqlType::array(ty)
            } else {
                ty
            })
        })
    }

    fn base_type(&mut self) -> Result<SqlType> {
        if self.eat_quietly("ARRAY") {
            self.expect("<")?;
            let element = self.inner_type()?;
            self.expect(">")?;
            Ok(SqlType::array(element))
        } else if self.eat_quietly("MAP") {
            self.expect("<")?;
            let key = self.inner_type()?;
            self.expect(",")?;
            let value = self.inner_type()?;
            self.expect(">")?;
            Ok(SqlType::map(key, value))
        } else if self.eat_quietly("STRUCT") {
            let mut fields = Vec::new();
            if !self.eat_quietly("<>") {
                self.expect("<")?;
                fields =
                    self.list_until(">", |parser| Ok((parser.name()?, parser.inner_type()?)))?;
            }

            check_unique(
                "field",
                fields.iter().map(|(name, _)| (name.text.as_str(), name.at)),
            )?;
            Ok(SqlType::structure(
                fields.into_iter().map(|(name, ty)| (name.text, ty)),
            ))
        } else if self.eat_quietly("DECIMAL") {
            self.decimal_type()
        } else {
            self.named_type()
        }
    }

    fn decimal_type(&mut self) -> Result<SqlType> {
        self.expect("(")?;
        let at = self.at();
        let precision = self.count()?;
        self.expect(",")?;
        let scale = self.count()?;
        self.expect(")")?;
        if !(1..=MAX_PRECISION).contains(&precision) || scale > precision {
            let rule = format!(
                "The precision of a DECIMAL is from 1 to {MAX_PRECISION}, and at least its scale."
            );
            return Err(SqlError::new(at, rule));
        }

        Ok(SqlType::Decimal { precision, scale })
    }

    fn named_type(&mut self) -> Result<SqlType> {
        if !self.is_name(0) {
            return Err(self.missing("a type"));
        }

        let name = self.name()?;
        let Some(ty) = simple_type(&name.text).or_else(|| self.types.get(&name.text).cloned())
        else {
            let known = SIMPLE
                .map(|(name, _)| name)
                .into_iter()
                .chain(["DECIMAL", "ARRAY", "MAP", "STRUCT"]);
            let mut error = SqlError::new(name.at, format!("Unknown type {name}.")).suggest(
                &name.text,
                known.chain(self.types.keys().map(String::as_str)),
            );
            if let Some((_, ours)) = FOREIGN.iter().find(|(theirs, _)| *theirs == name.text) {
                error.suggestion = Some((*ours).to_owned());
            }

            return Err(error);
        };

        // ksqlDB accepts and ignores the parameter of VARCHAR(255) and VARCHAR(STRING).
        let has_parameter = self.ahead(1).kind == Kind::Number || self.ahead(1).is("STRING");
        if has_parameter && self.eat_quietly("(") {
            self.advance();
            self.expect(")")?;
        }

        Ok(ty)
    }
}
