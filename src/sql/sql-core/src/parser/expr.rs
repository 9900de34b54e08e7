//! The grammar of expressions, from the weakest operator to the strongest.

use super::MAX_DEPTH;
use super::cursor::{Parser, Result, check_unique};
use super::lexer::Kind;
use super::types::simple_type;
use crate::ast::{Arithmetic, Comparison, Expr, ExprKind, TimeUnit};
use crate::{Position, SqlError};

const COMPARISONS: [(&str, Comparison); 7] = [
    ("=", Comparison::Equal),
    ("<>", Comparison::NotEqual),
    ("!=", Comparison::NotEqual),
    ("<", Comparison::Less),
    ("<=", Comparison::LessOrEqual),
    (">", Comparison::Greater),
    (">=", Comparison::GreaterOrEqual),
];

/// Symbol, strength and operator; `||` is a call of CONCAT.
const OPERATORS: [(&str, u8, Option<Arithmetic>); 6] = [
    ("||", 1, None),
    ("+", 2, Some(Arithmetic::Add)),
    ("-", 2, Some(Arithmetic::Subtract)),
    ("*", 3, Some(Arithmetic::Multiply)),
    ("/", 3, Some(Arithmetic::Divide)),
    ("%", 3, Some(Arithmetic::Remainder)),
];

/// The functions whose first argument is a unit. Elsewhere `DAYS` may name a column.
const WITH_UNIT: [&str; 6] = [
    "DATEADD",
    "DATESUB",
    "TIMEADD",
    "TIMESUB",
    "TIMESTAMPADD",
    "TIMESTAMPSUB",
];

/// Each may compile to 1 MiB.
const MAX_PATTERNS: usize = 256;

/// Small on the stack, of which the recursion needs much in builds without optimisation.
type Tree = Box<Expr>;

impl Parser<'_> {
    /// Makes every expression, after its operands, and so bounds the height of the tree.
    fn node(&mut self, kind: ExprKind, at: Position) -> Result<Tree> {
        let is_regex = matches!(&kind, ExprKind::Call { name, .. } if name.starts_with("REGEXP_"));
        if is_regex || matches!(kind, ExprKind::Like { .. }) {
            self.patterns += 1;
        }
        if self.patterns > MAX_PATTERNS {
            return Err(SqlError::new(
                at,
                format!("The statement has more than {MAX_PATTERNS} patterns."),
            ));
        }

        let expr = Box::new(Expr { kind, at });
        let first_operand = self.heights.len().saturating_sub(expr.children().len());
        let height = self.heights.drain(first_operand..).max().unwrap_or(0) + 1;
        self.heights.push(height);

        if height > MAX_DEPTH {
            Err(Self::too_deep(at))
        } else {
            Ok(expr)
        }
    }

    pub fn expression(&mut self) -> Result<Expr> {
        self.tree().map(|tree| *tree)
    }

    fn tree(&mut self) -> Result<Tree> {
        self.nested(|parser| {
            parser.chain("OR", ExprKind::Or, |parser| {
                parser.chain("AND", ExprKind::And, Self::negation)
            })
        })
    }

    /// Operands with `keyword` between them, as one node; a single operand as it is.
    fn chain(
        &mut self,
        keyword: &'static str,
        join: fn(Vec<Expr>) -> ExprKind,
        operand: fn(&mut Self) -> Result<Tree>,
    ) -> Result<Tree> {
        let at = self.at();
        let first = operand(self)?;
        if !self.peek().is(keyword) {
            return Ok(first);
        }

        let mut parts = vec![*first];
        while self.eat_quietly(keyword) {
            parts.push(*operand(self)?);
        }
        self.node(join(parts), at)
    }

    /// A predicate after any number of `NOT`. A loop reads those, so that they need no stack.
    fn negation(&mut self) -> Result<Tree> {
        let mut places = Vec::new();
        while self.peek().is("NOT") {
            places.push(self.advance().at);
        }

        let value = self.operand()?;
        let mut expr = self.predicate(value)?;
        while let Some(at) = places.pop() {
            expr = self.node(ExprKind::Not(expr), at)?;
        }
        Ok(expr)
    }

    /// An expression with operators of any strength, but without a predicate.
    fn operand(&mut self) -> Result<Tree> {
        self.value(1)
    }

    fn predicate(&mut self, value: Tree) -> Result<Tree> {
        let at = self.at();
        if let Some((_, op)) = COMPARISONS
            .iter()
            .find(|(symbol, _)| self.eat_quietly(symbol))
        {
            let kind = ExprKind::Compare {
                op: *op,
                left: value,
                right: self.operand()?,
            };
            return self.node(kind, at);
        }

        if !["IS", "NOT", "BETWEEN", "IN", "LIKE"]
            .iter()
            .any(|keyword| self.peek().is(keyword))
        {
            return Ok(value);
        }

        let (kind, negated) = self.keyword_predicate(value)?;
        let expr = self.node(kind, at)?;
        if negated {
            self.node(ExprKind::Not(expr), at)
        } else {
            Ok(expr)
        }
    }

    /// The predicate, and whether it is negated.
    fn keyword_predicate(&mut self, value: Tree) -> Result<(ExprKind, bool)> {
        let after_is = self.eat_quietly("IS");
        let negated = self.eat("NOT");
        let kind = if after_is && self.eat("NULL") {
            ExprKind::IsNull(value)
        } else if after_is && self.phrase("DISTINCT FROM")? {
            // The operator holds the negation.
            let op = if negated {
                Comparison::NotDistinct
            } else {
                Comparison::Distinct
            };

            let kind = ExprKind::Compare {
                op,
                left: value,
                right: self.operand()?,
            };
            return Ok((kind, false));
        } else if !after_is && self.eat("BETWEEN") {
            let low = self.operand()?;
            self.expect("AND")?;
            ExprKind::Between {
                value,
                low,
                high: self.operand()?,
            }
        } else if !after_is && self.eat("IN") {
            self.expect("(")?;
            let list = self.list(Self::expression)?;
            self.expect(")")?;
            ExprKind::In { value, list }
        } else if !after_is && self.eat("LIKE") {
            ExprKind::Like {
                value,
                pattern: self.operand()?,
                escape: self.escape()?,
            }
        } else {
            return Err(self.unexpected());
        };
        Ok((kind, negated))
    }

    fn escape(&mut self) -> Result<Option<char>> {
        if self.ahead(1).kind != Kind::String || !self.eat_quietly("ESCAPE") {
            return Ok(None);
        }

        let at = self.at();
        self.string()?
            .parse()
            .map(Some)
            .map_err(|_| SqlError::new(at, "ESCAPE takes exactly one character."))
    }

    /// An expression whose operators have at least this strength.
    fn value(&mut self, strength: u8) -> Result<Tree> {
        let first = self.signed()?;
        self.operations(first, strength)
    }

    fn operations(&mut self, mut left: Tree, strength: u8) -> Result<Tree> {
        while let Some((_, own_strength, op)) = OPERATORS
            .iter()
            .find(|(symbol, own_strength, _)| *own_strength >= strength && self.peek().is(symbol))
        {
            let at = self.advance().at;
            // The right side takes only stronger operators, so equal ones group from the left.
            let right = self.value(own_strength + 1)?;
            let kind = match op {
                Some(op) => ExprKind::Arithmetic {
                    op: *op,
                    left,
                    right,
                },
                None => ExprKind::Call {
                    name: "CONCAT".to_owned(),
                    arguments: vec![*left, *right],
                },
            };
            left = self.node(kind, at)?;
        }

        Ok(left)
    }

    fn signed(&mut self) -> Result<Tree> {
        let mut places = Vec::new();

        // A minus sign before a number belongs to the literal.
        while self.peek().is("+") || (self.peek().is("-") && self.ahead(1).kind != Kind::Number) {
            let sign = self.advance();
            if sign.is("-") {
                places.push(sign.at);
            }
        }

        let primary = self.primary()?;
        let mut expr = self.suffixes(primary)?;
        while let Some(at) = places.pop() {
            expr = self.node(ExprKind::Negate(expr), at)?;
        }

        Ok(expr)
    }

    /// Any subscripts, fields and `AT TIME ZONE` after `base`. `->*` is left to the select list.
    fn suffixes(&mut self, mut base: Tree) -> Result<Tree> {
        loop {
            let at = self.at();
            let kind = if self.eat_quietly("[") {
                let index = self.tree()?;
                self.expect("]")?;
                ExprKind::Subscript { base, index }
            } else if !self.ahead(1).is("*") && self.eat_quietly("->") {
                ExprKind::Field {
                    base,
                    field: self.any_name()?,
                }
            } else if self.peek().is("AT")
                && self.ahead(1).is("TIME")
                && self.phrase("AT TIME ZONE")?
            {
                ExprKind::AtTimeZone {
                    value: base,
                    zone: self.string()?,
                }
            } else {
                return Ok(base);
            };
            base = self.node(kind, at)?;
        }
    }

    fn primary(&mut self) -> Result<Tree> {
        let at = self.at();
        if self.eat_quietly("(") {
            let inner = self.tree()?;
            self.expect(")")?;
            return Ok(inner);
        }

        let opens =
            |parser: &Self, word, symbol| parser.peek().is(word) && parser.ahead(1).is(symbol);
        let is_constructor =
            opens(self, "ARRAY", "[") || opens(self, "MAP", "(") || opens(self, "STRUCT", "(");
        let rule: fn(&mut Self) -> Result<ExprKind> = if self.peek().is("CASE") {
            Self::case
        } else if self.peek().is("CAST") {
            Self::cast
        } else if is_constructor {
            Self::constructor
        } else if self.is_name(0) && self.ahead(1).is("(") {
            Self::call
        } else {
            Self::leaf
        };
        let kind = rule(self)?;
        self.node(kind, at)
    }

    fn leaf(&mut self) -> Result<ExprKind> {
        if let Some(value) = self.literal()? {
            return Ok(ExprKind::Literal(value));
        }
        if !self.is_name(0) {
            return Err(self.missing("an expression"));
        }

        let name = self.name()?;
        let at = self.at();
        let has_amount = matches!(self.peek().kind, Kind::Number | Kind::String);
        if !name.quoted && name.text == "INTERVAL" && has_amount {
            return self.interval();
        }

        // A typed literal such as `DATE '2020-01-01'` is a cast of its string.
        if self.peek().kind == Kind::String
            && let Some(ty) = simple_type(&name.text)
        {
            let text = ExprKind::Literal(self.string()?.into());
            return Ok(ExprKind::Cast {
                value: self.node(text, at)?,
                ty,
            });
        }

        Ok(if self.eat_quietly(".") {
            ExprKind::Column {
                qualifier: Some(name),
                name: self.any_name()?,
            }
        } else if self.parameters.contains(&name.text) {
            ExprKind::Parameter(name.text)
        } else {
            ExprKind::Column {
                qualifier: None,
                name,
            }
        })
    }

    /// `1 HOUR`, `'1' HOUR` or `'1 hour'`.
    fn interval(&mut self) -> Result<ExprKind> {
        let token = self.advance();
        let (amount, unit) = match token.text.trim().split_once(' ') {
            Some((amount, unit)) => (amount, TimeUnit::parse(unit.trim())),
            None => (token.text.trim(), Some(self.unit()?)),
        };

        match (amount.parse::<u32>(), unit) {
            (Ok(amount), Some(unit)) => Ok(ExprKind::Interval {
                amount: amount.into(),
                unit,
            }),
            _ => Err(SqlError::new(
                token.at,
                "An interval is a whole number and a unit, as in INTERVAL 2 HOURS.",
            )),
        }
    }

    fn case(&mut self) -> Result<ExprKind> {
        self.advance();
        let operand = if self.sees("WHEN") {
            None
        } else {
            Some(self.tree()?)
        };
        let mut branches = Vec::new();
        self.expect("WHEN")?;

        while branches.is_empty() || self.eat("WHEN") {
            let condition = self.expression()?;
            self.expect("THEN")?;
            branches.push((condition, self.expression()?));
        }

        let otherwise = if self.eat("ELSE") {
            Some(self.tree()?)
        } else {
            None
        };
        self.expect("END")?;
        Ok(ExprKind::Case {
            operand,
            branches,
            otherwise,
        })
    }

    fn cast(&mut self) -> Result<ExprKind> {
        self.advance();
        self.expect("(")?;
        let value = self.tree()?;
        self.expect("AS")?;
        let ty = self.sql_type()?;
        self.expect(")")?;
        Ok(ExprKind::Cast { value, ty })
    }

    fn constructor(&mut self) -> Result<ExprKind> {
        let word = self.advance();
        // `primary` has seen the opening bracket.
        self.advance();
        let assigned = |parser: &mut Self| parser.expect(":=").and_then(|()| parser.expression());

        if word.is("ARRAY") {
            self.list_until("]", Self::expression).map(ExprKind::Array)
        } else if word.is("MAP") {
            self.list_until(")", |parser| Ok((parser.expression()?, assigned(parser)?)))
                .map(ExprKind::Map)
        } else {
            let fields = self.list_until(")", |parser| Ok((parser.name()?, assigned(parser)?)))?;
            check_unique(
                "field",
                fields.iter().map(|(name, _)| (name.text.as_str(), name.at)),
            )?;
            Ok(ExprKind::Struct(fields))
        }
    }

    fn call(&mut self) -> Result<ExprKind> {
        let at = self.at();
        let mut name = self.name()?.text.to_ascii_uppercase();
        self.advance();

        // Binding reports other unknown functions. Here the arguments would be blamed before it
        // gets its turn.
        if (self.peek().is("DISTINCT") || self.peek().is("*")) && crate::function(&name).is_none() {
            return Err(SqlError::new(at, format!("Unknown function {name}.")));
        }

        if name == "COUNT" && self.eat_quietly("DISTINCT") {
            "COUNT_DISTINCT".clone_into(&mut name);
        } else if name == "COUNT" && self.eat_quietly("*") {
            return self.expect(")").map(|()| ExprKind::Call {
                name,
                arguments: Vec::new(),
            });
        }

        let mut wants_unit = WITH_UNIT.contains(&name.as_str());
        let arguments = self.list_until(")", |parser| {
            if std::mem::take(&mut wants_unit) {
                let at = parser.at();
                let unit = parser.unit()?;
                parser.node(ExprKind::Unit(unit), at).map(|unit| *unit)
            } else if parser.is_lambda() {
                parser.lambda()
            } else {
                parser.expression()
            }
        })?;
        Ok(ExprKind::Call { name, arguments })
    }

    /// Whether `name =>` or `(name, …) =>` is next.
    fn is_lambda(&self) -> bool {
        if !self.peek().is("(") {
            return self.ahead(1).is("=>");
        }

        let mut after_name = 2;
        while self.is_name(after_name - 1) && self.ahead(after_name).is(",") {
            after_name += 2;
        }
        self.ahead(after_name).is(")") && self.ahead(after_name + 1).is("=>")
    }

    fn lambda(&mut self) -> Result<Expr> {
        let at = self.at();
        let names = if self.eat_quietly("(") {
            self.list_until(")", Self::name)?
        } else {
            vec![self.name()?]
        };
        check_unique(
            "parameter",
            names.iter().map(|name| (name.text.as_str(), name.at)),
        )?;
        if names.len() > 3 {
            return Err(SqlError::new(at, "A lambda has at most three parameters."));
        }

        self.expect("=>")?;
        let parameters = Vec::from_iter(names.into_iter().map(|name| name.text));
        let outer = self.parameters.len();
        self.parameters.extend(parameters.iter().cloned());

        let body = self.tree()?;
        self.parameters.truncate(outer);
        self.node(ExprKind::Lambda { parameters, body }, at)
            .map(|lambda| *lambda)
    }
}
