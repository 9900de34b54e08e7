//! A persistent query with `exactly_once_v2` ends with the rows of the test driver, if these do not
//! depend on the order of partitions (K6). A stream never has another row, not even on the way.

use crate::observation::{Observation, OfCompanion};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::companions::{SQL_PROGRAM, STREAMS_PROGRAM};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "sql-result",
    promise: "An SQL query with exactly-once ends with the rows of the test driver, on every server",
    guarantees: &["K6"],
    observes: &["QueryResult"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(SqlResult)
}

struct SqlResult;

impl Oracle for SqlResult {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Companion(OfCompanion::Result(result)) = seen else {
            return Ok(());
        };
        let query = match result.query {
            STREAMS_PROGRAM => return Ok(()),
            SQL_PROGRAM => return super::program::check(result),
            fixed => fixed,
        };

        let may_change = result.is_table && !result.is_final;
        if let Some(extra) = result.first_extra()
            && !may_change
        {
            let hint = match result.first_missing() {
                Some(missing) => format!("; it lacks {missing}"),
                None => String::new(),
            };
            return Err(format!(
                "the query {query} has a row too many: {extra}{hint}"
            ));
        }

        if let Some(missing) = result.first_missing()
            && result.is_final
        {
            return Err(format!("the query {query} never gets the row {missing}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::QueryResult;
    use crate::oracle::companion::fires;

    fn stream(found: &[&str]) -> QueryResult {
        QueryResult {
            query: "filter",
            instance: "sql1".to_owned(),
            is_table: false,
            found: found.iter().map(|row| (*row).to_owned()).collect(),
            expected: vec!["[1]".to_owned(), "[2]".to_owned()],
            is_final: false,
        }
    }

    fn fired(result: QueryResult) -> Vec<&'static str> {
        fires([OfCompanion::Result(result)])
    }

    #[test]
    fn a_stream_never_has_a_wrong_or_doubled_row() {
        assert!(fired(stream(&["[2]"])).is_empty());
        assert_eq!(fired(stream(&["[3]"])), ["sql-result"]);
        assert_eq!(fired(stream(&["[2]", "[2]"])), ["sql-result"]);
    }

    #[test]
    fn a_program_breaks_the_rule_of_its_service() {
        for (query, rule) in [
            (SQL_PROGRAM, "sql-result"),
            (STREAMS_PROGRAM, "streams-output"),
        ] {
            let program = |found, is_final| QueryResult {
                query,
                is_final,
                ..stream(found)
            };
            assert!(fired(program(&["[2]"], false)).is_empty());
            assert_eq!(fired(program(&["[2]"], true)), [rule]);
            assert_eq!(fired(program(&["[2]", "[2]"], false)), [rule]);
        }
    }

    #[test]
    fn a_table_must_be_right_only_at_the_end() {
        let table = |found, is_final| QueryResult {
            is_table: true,
            is_final,
            ..stream(found)
        };
        assert!(fired(table(&["[3]"], false)).is_empty());
        assert!(fired(table(&["[2]", "[1]"], true)).is_empty());
        assert_eq!(fired(table(&["[1]", "[3]"], true)), ["sql-result"]);
        assert_eq!(fired(table(&["[1]"], true)), ["sql-result"]);
    }
}
