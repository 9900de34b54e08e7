//! The grammar of `SELECT`.

use super::cursor::{Parser, Result};
use crate::SqlError;
use crate::ast::{
    Emit, Expr, Join, JoinKind, Name, OrderItem, Query, Relation, SelectItem, Window, WindowKind,
    Within,
};

impl Parser<'_> {
    pub fn query(&mut self) -> Result<Box<Query>> {
        let at = self.at();
        self.expect("SELECT")?;
        if self.peek().is("DISTINCT") {
            return Err(SqlError::new(
                self.at(),
                "SELECT DISTINCT is not supported; use GROUP BY.",
            ));
        }

        let select = self.list(Self::select_item)?;
        self.expect("FROM")?;
        let from = self.relation()?;
        let mut joins = Vec::new();
        while let Some(join) = self.join()? {
            joins.push(join);
        }

        let window = self.clause("WINDOW", Self::window)?;
        let filter = self.clause("WHERE", Self::expression)?;
        let group_by = self.clause("GROUP BY", Self::keys)?.unwrap_or_default();
        let partition_by = self.clause("PARTITION BY", Self::keys)?.unwrap_or_default();
        let having = self.clause("HAVING", Self::expression)?;
        let emit = self.clause("EMIT", |parser| {
            parser
                .choice(&[("CHANGES", Emit::Changes), ("FINAL", Emit::Final)])
                .ok_or_else(|| parser.unexpected())
        })?;

        let order_by = self
            .clause("ORDER BY", |parser| parser.list(Self::order_item))?
            .unwrap_or_default();
        let limit = self.clause("LIMIT", Self::count)?;
        let query = Query {
            at,
            select,
            from,
            joins,
            window,
            filter,
            group_by,
            partition_by,
            having,
            emit,
            order_by,
            limit,
        };
        Ok(Box::new(query))
    }

    /// What follows the phrase, if the phrase is next.
    pub fn clause<T>(
        &mut self,
        phrase: &'static str,
        rule: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<Option<T>> {
        if self.phrase(phrase)? {
            rule(self).map(Some)
        } else {
            Ok(None)
        }
    }

    fn select_item(&mut self) -> Result<SelectItem> {
        let at = self.at();
        if self.eat("*") {
            return Ok(SelectItem::All {
                qualifier: None,
                at,
            });
        }

        if self.ahead(1).is(".") && self.ahead(2).is("*") {
            let qualifier = Some(self.name()?);
            self.advance();
            self.advance();
            return Ok(SelectItem::All { qualifier, at });
        }

        let expr = self.expression()?;
        if self.eat_quietly("->") {
            return self.expect("*").map(|()| SelectItem::Fields(expr));
        }

        Ok(SelectItem::Expr {
            expr,
            alias: self.alias()?,
        })
    }

    fn alias(&mut self) -> Result<Option<Name>> {
        // These words are not reserved, so they can also be aliases.
        let starts_emit =
            self.peek().is("EMIT") && !self.ahead(1).is(",") && !self.ahead(1).is("FROM");
        let starts_by =
            (self.peek().is("PARTITION") || self.peek().is("ORDER")) && self.ahead(1).is("BY");
        let is_bare_alias = self.is_name(0) && !starts_emit && !starts_by;

        if self.eat_quietly("AS") || is_bare_alias {
            self.name().map(Some)
        } else {
            Ok(None)
        }
    }

    fn relation(&mut self) -> Result<Relation> {
        if self.peek().is("(") {
            return Err(SqlError::new(
                self.at(),
                "Subqueries are not supported; create a stream or table first.",
            ));
        }

        Ok(Relation {
            name: self.resource_name()?,
            alias: self.alias()?,
        })
    }

    fn join(&mut self) -> Result<Option<Join>> {
        let at = self.at();
        let kinds = [
            ("INNER", JoinKind::Inner),
            ("LEFT", JoinKind::Left),
            ("RIGHT", JoinKind::Right),
            ("FULL", JoinKind::Full),
        ];
        let kind = match kinds.iter().find(|(keyword, _)| self.eat_quietly(keyword)) {
            Some((_, kind)) => *kind,
            None if self.sees("JOIN") => JoinKind::Inner,
            None => return Ok(None),
        };
        if kind != JoinKind::Inner {
            self.eat("OUTER");
        }

        self.expect("JOIN")?;
        let right = self.relation()?;
        let within = self.clause("WITHIN", Self::within)?;
        self.expect("ON")?;

        Ok(Some(Join {
            at,
            kind,
            right,
            within,
            on: self.expression()?,
        }))
    }

    fn within(&mut self) -> Result<Within> {
        let is_pair = self.eat("(");
        let before_ms = self.duration()?;
        let mut after_ms = before_ms;
        if is_pair {
            self.expect(",")?;
            after_ms = self.duration()?;
            self.expect(")")?;
        }

        Ok(Within {
            before_ms,
            after_ms,
            grace_ms: self.clause("GRACE PERIOD", Self::duration)?,
        })
    }

    fn window(&mut self) -> Result<Window> {
        // A window may have a name, which nothing uses.
        if self.is_name(0) && self.is_name(1) && self.ahead(2).is("(") {
            self.advance();
        }

        let at = self.at();
        let kind = if self.phrase("TUMBLING")? {
            self.expect("(")?;
            self.expect("SIZE")?;
            WindowKind::Tumbling {
                size_ms: self.duration()?,
            }
        } else if self.phrase("HOPPING")? {
            self.expect("(")?;
            self.expect("SIZE")?;
            let size_ms = self.duration()?;
            self.expect(",")?;
            self.expect("ADVANCE")?;
            self.expect("BY")?;
            WindowKind::Hopping {
                size_ms,
                advance_ms: self.duration()?,
            }
        } else {
            self.expect("SESSION")?;
            self.expect("(")?;
            WindowKind::Session {
                gap_ms: self.duration()?,
            }
        };

        let mut retention_ms = None;
        let mut grace_ms = None;
        while (retention_ms.is_none() || grace_ms.is_none()) && self.eat(",") {
            if retention_ms.is_none() && self.phrase("RETENTION")? {
                retention_ms = Some(self.duration()?);
            } else if grace_ms.is_none() && self.phrase("GRACE PERIOD")? {
                grace_ms = Some(self.duration()?);
            } else {
                return Err(self.unexpected());
            }
        }

        self.expect(")")?;
        match kind {
            WindowKind::Tumbling { size_ms: 0 } | WindowKind::Session { gap_ms: 0 } => {
                Err(SqlError::new(at, "The size of a window must be positive."))
            }
            WindowKind::Hopping {
                size_ms,
                advance_ms,
            } if !(1..=size_ms).contains(&advance_ms) => Err(SqlError::new(
                at,
                "ADVANCE BY must be positive and at most the size of the window.",
            )),
            _ => Ok(Window {
                at,
                kind,
                retention_ms,
                grace_ms,
            }),
        }
    }

    /// `a, b` or `(a, b)`.
    fn keys(&mut self) -> Result<Vec<Expr>> {
        if !self.is_parenthesized_list() {
            return self.list(Self::expression);
        }
        self.advance();
        self.list_until(")", Self::expression)
    }

    /// Whether a parenthesis opens here that has a comma directly inside.
    fn is_parenthesized_list(&self) -> bool {
        let mut distance = 1;
        let mut open = usize::from(self.peek().is("("));
        while open > 0 && !self.is_at_end(distance) {
            match self.ahead(distance) {
                token if token.is("(") || token.is("[") => open += 1,
                token if token.is(")") || token.is("]") => open -= 1,
                token if token.is(",") && open == 1 => return true,
                _ => {}
            }
            distance += 1;
        }

        false
    }

    fn order_item(&mut self) -> Result<OrderItem> {
        let expr = self.expression()?;
        let descending = self
            .choice(&[("ASC", false), ("DESC", true)])
            .unwrap_or(false);
        let nulls_first = self.clause("NULLS", |parser| {
            parser
                .choice(&[("FIRST", true), ("LAST", false)])
                .ok_or_else(|| parser.unexpected())
        })?;
        Ok(OrderItem {
            expr,
            descending,
            nulls_first: nulls_first.unwrap_or(false),
        })
    }
}
