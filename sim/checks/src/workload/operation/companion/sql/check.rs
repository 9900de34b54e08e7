//! The final check of SQL: after some more input, every server returns for each query the rows that
//! the test driver of `milena sql --test` gives for the records in the topics.

use std::collections::BTreeMap;

use milena_http::Method;
use milena_sql::Sandbox;
use serde_json::json;

use super::input::{Input, now_ms, read_as_inserts};
use super::queries::{Query, SOURCES};
use super::{InputArgs, QueryArgs};
use crate::observation::{OfCompanion, QueryResult};
use crate::plan::companions::{SQL_INPUT, SQL_QUERY};
use crate::plan::typed::Arguments;
use crate::workload::operation::companion::user::{User, text_of};

/// So many more orders reach nearly every group of an aggregate, and show its state.
const LAST_ORDERS: u64 = 50;

pub(super) async fn check(user: User) -> Result<(), String> {
    // The statements of a client that is broken forever may never arrive.
    let cluster = &user.context.cluster;
    let mut input = None;
    let mut queries = BTreeMap::new();
    for act in &cluster.plan().acts {
        if act.kind == SQL_INPUT && !cluster.is_broken_forever(act.client) {
            input = Some(InputArgs::of(&act.args));
        } else if act.kind == SQL_QUERY && !cluster.is_broken_forever(act.client) {
            let query = Query::named(QueryArgs::of(&act.args).query);
            queries.insert(query.name, query);
        }
    }
    let Some(input) = input else { return Ok(()) };

    // Once the sources are declared, all customers are written, and more orders may follow.
    let mut wait = user.wait();
    let any_order = "SELECT * FROM orders LIMIT 1;";
    while let Err(problem) = pull(&user, &user.any_instance(), any_order).await {
        wait.again(problem).await?;
    }

    let input = Input::new(&user, input);
    input.write_orders(LAST_ORDERS).await;
    input.close().await;

    for query in queries.into_values() {
        let mut driver = Driver::default();
        for instance in user.instances() {
            let mut wait = user.wait();
            while let Err(problem) =
                compare(&user, &instance, query, &mut driver, wait.is_last_look).await
            {
                wait.again(problem).await?;
            }
        }
        user.did("sql: a query had the rows of the test driver");
    }
    Ok(())
}

/// Reports the rows at `instance` beside those of the test driver. Fails if they still differ.
async fn compare(
    user: &User,
    instance: &str,
    query: &Query,
    driver: &mut Driver,
    is_final: bool,
) -> Result<(), String> {
    // The input is read last, so that it has the cause of every row.
    let found = pull(user, instance, &query.pull()).await?;
    let inserts = read_as_inserts(user).await?;

    let result = QueryResult {
        query: query.name,
        instance: instance.to_owned(),
        is_table: query.is_table,
        found,
        expected: driver.rows(user, query, inserts),
        is_final,
    };
    let is_equal = result.first_missing().is_none() && result.first_extra().is_none();
    user.report(OfCompanion::Result(result));

    if is_equal {
        Ok(())
    } else {
        Err(format!("the query {} has other rows", query.name))
    }
}

/// The rows of a pull query at `instance`.
async fn pull(user: &User, instance: &str, statement: &str) -> Result<Vec<String>, String> {
    let body = json!({ "sql": statement });
    let response = user
        .send(instance, Method::POST, "/query-stream", Some(&body))
        .await?;
    let text = text_of(&response);
    if !response.status().is_success() {
        return Err(format!("{instance} refuses a pull query: {text}"));
    }

    // The first line names the columns. A query that fails later ends with an object.
    let rows: Vec<String> = text.lines().skip(1).map(str::to_owned).collect();
    match rows.iter().find(|row| !row.starts_with('[')) {
        Some(error) => Err(format!("a pull query fails at {instance}: {error}")),
        None => Ok(rows),
    }
}

/// Runs one query in the test driver, and again only if the input has changed.
#[derive(Default)]
struct Driver {
    inserts: Vec<String>,
    rows: Vec<String>,
}

impl Driver {
    fn rows(&mut self, user: &User, query: &Query, inserts: Vec<String>) -> Vec<String> {
        if inserts != self.inserts {
            let script = [
                SOURCES.to_owned(),
                query.statements(),
                inserts.join("\n"),
                query.pull(),
            ];

            let mut sandbox = Sandbox::new(&user.runtime, now_ms(user));
            let rows = sandbox.run(&script.join("\n"));
            let rows = rows.expect("the test driver runs every query");

            self.rows = Vec::from_iter(rows.iter().map(|cells| format!("[{}]", cells.join(","))));
            self.inserts = inserts;
        }
        self.rows.clone()
    }
}
