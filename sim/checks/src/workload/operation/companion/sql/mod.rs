//! SQL servers, a user who writes the topics of a shop (`input`), and users who start persistent
//! queries on them (`queries`). `check` compares the results with those of the test driver.
//! The `generated` programs have topics of their own.

mod check;
mod generated;
mod input;
mod queries;

use milena_http::Method;
use milena_runtime::{Runtime, select};
use milena_sql::{Server, Settings};
use serde_json::json;

use super::process::Process;
use super::program::{self, Program};
use super::user::{AGAIN, User, text_of};
use super::{Companion, streams};
use crate::plan::ServiceKind;
use crate::plan::companions::{SQL_INPUT, SQL_PROGRAM, SQL_QUERY};
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use input::Input;
use queries::Query;

pub(super) const COMPANION: Companion = Companion {
    kind: ServiceKind::Sql,
    check_settings: |settings| streams::config(settings).map(drop),
    run: |process| Box::pin(run(process)),
    check: |user| Box::pin(check_all(user)),
};

/// The operation that writes the input.
pub(crate) const INPUT: Operation = Operation {
    name: SQL_INPUT,
    what: "fills topics with a backlog, declares them at an SQL server, and goes on writing them",
    guarantees: &["K6", "K7"],
    ..performed_by!(write_input)
};

arguments! {
    struct InputArgs {
        customers: u64,
        backlog: u64,
        pause_us: u64,
    }
}

/// The operation that starts a query.
pub(crate) const QUERY: Operation = Operation {
    name: SQL_QUERY,
    what: "starts a persistent query with exactly-once: a filter, an aggregate, windows or a join",
    guarantees: &["K6"],
    ..performed_by!(start_query)
};

arguments! {
    struct QueryArgs {
        query: &'static str as queries::NAMES,
    }
}

async fn start_query(context: RunContext, runtime: Runtime, args: QueryArgs) {
    let user = User::new(&context, &runtime, ServiceKind::Sql);
    execute(&user, &Query::named(args.query).statements()).await;
    user.did(SQL_QUERY);
}

/// The operation that stands for a generated program.
pub(crate) const PROGRAM: Operation = Operation {
    name: SQL_PROGRAM,
    what: "starts a program as persistent queries, and writes its input, with late records",
    guarantees: &["K6", "K7"],
    check: |args| Program::check_args(args, ServiceKind::Sql),
    ..performed_by!(start_program)
};

async fn start_program(context: RunContext, runtime: Runtime, program: Program) {
    let user = User::new(&context, &runtime, ServiceKind::Sql);
    let mut input = program::Input::create(&user, program).await;
    input.write_backlog().await;

    for stage in program.stages(ServiceKind::Sql) {
        let statements = generated::statements(&stage);
        user.world().note(SQL_PROGRAM, statements.clone());
        execute(&user, &statements).await;
    }
    input.write_bursts().await;
}

async fn check_all(user: User) -> Result<(), String> {
    check::check(user.clone()).await?;
    program::check(&user, generated::drive).await
}

async fn run(process: Process) -> Result<(), String> {
    let mut settings = Settings::default();
    settings.streams = streams::config(&process.settings)?;

    let server = Server::new(&process.runtime, process.login(), settings);
    let server = server.map_err(|error| process.ends(error, false))?;
    let _listener = process.serve(server.clone()).await?;

    select! {
        loaded = server.load() => loaded.map_err(|error| process.ends(error, false))?,
        () = process.stop.notified() => return Ok(()),
    }

    process.stop.notified().await;
    server.stop().await;
    Ok(())
}

async fn write_input(context: RunContext, runtime: Runtime, args: InputArgs) {
    let user = User::new(&context, &runtime, ServiceKind::Sql);
    let input = Input::new(&user, args);
    input.write_backlog().await;

    // No query can start before this, so each finds the backlog.
    execute(&user, queries::SOURCES).await;
    user.did(SQL_INPUT);

    while !user.is_over() {
        input
            .write_orders(user.random_below(input::BURST_MAX))
            .await;
        user.pause(args.pause_us).await;
    }
    input.close().await;
}

/// Sends statements to any server until one accepts them, also after the faults. They must do no
/// harm if they are executed twice. A query is refused while its sources are not declared.
async fn execute(user: &User, statements: &str) {
    let body = json!({ "ksql": statements });
    loop {
        let host = user.any_instance();
        let problem = match user.send(&host, Method::POST, "/ksql", Some(&body)).await {
            Ok(response) if response.status().is_success() => return,
            Ok(response) => text_of(&response),
            Err(problem) => problem,
        };

        user.world().note("sql-retry", problem);
        user.runtime.sleep(AGAIN).await;
    }
}
