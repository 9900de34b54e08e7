//! Queries that do not run, and services that do not answer.

use crate::finding::Finding;
use crate::text::quoted;

/// The id of the persistent query that reads with this group, in ksqlDB as in Milena.
pub(crate) fn query_of(group: &str) -> Option<&str> {
    let (_service, query) = group
        .strip_prefix("_confluent-ksql-")?
        .split_once("query_")?;
    Some(query)
}

/// Records wait for a query whose group has no members.
pub(crate) fn stalled_query(query: &str) -> Finding {
    let what = format!(
        "query {} does not run, and records wait for it",
        quoted(query)
    );
    let advice = "check that a SQL server runs; `SHOW QUERIES EXTENDED` says whether the query is \
                  paused, or why it fails";
    Finding::warning("query-stalled", what, advice)
}

/// The finding that a SQL server reports an error of a persistent query.
pub fn failing_query(query: &str) -> Finding {
    let what = format!(
        "query {} has failed, and waits for its next attempt",
        quoted(query)
    );
    Finding::error(
        "query-failing",
        what,
        "see why with `SHOW QUERIES EXTENDED`",
    )
}

/// The finding that an HTTP service, such as the `SQL server`, gives no useful answer.
pub fn unreachable_service(title: &str, reason: String) -> Finding {
    let what = format!("the {title} does not answer, or is not ready");
    Finding::error(
        "service-unreachable",
        what,
        "check that it runs, and read its log",
    )
    .because(Some(reason))
}
