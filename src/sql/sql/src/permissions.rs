//! The permissions that statements need, and the part of the catalogue that a user may see. Pure,
//! except for [`visible`].
//!
//! The server does the work with its own login, so everything that it reads or writes for a user is
//! checked first.

use milena_access::Operation::{Alter, Delete, Describe, Read, Write};
use milena_access::{Caller, Need, Operation, SubjectUse};
use milena_sql_core::ast::{Name, Query, Show, Statement};

use crate::catalogue::define::declared;
use crate::catalogue::{Catalogue, Persistent, inputs};
use crate::error::Result;
use crate::plan::Plan;
use crate::settings::Properties;
use crate::source::topic_name;

/// What running `plan` needs.
pub fn of_plan(plan: &Plan) -> Vec<Need> {
    plan.inputs
        .iter()
        .map(|input| Need::topic(Read, &input.source.topic))
        .collect()
}

/// What starting or resuming `query` needs.
pub fn of_persistent(query: &Persistent) -> Vec<Need> {
    let mut needs = of_plan(&query.plan);
    needs.push(Need::topic(Write, &query.sink.topic));
    needs
}

/// Nothing if there is no such source: the statement then fails, or does nothing.
fn of_source(operation: Operation, name: &Name, catalogue: &Catalogue) -> Vec<Need> {
    match catalogue.sources.get(&name.text) {
        Some(source) => vec![Need::topic(operation, &source.topic)],
        None => Vec::new(),
    }
}

/// Checked before a query is planned, because the errors of planning show columns.
pub fn of_inputs(query: &Query, catalogue: &Catalogue) -> Vec<Need> {
    inputs(query)
        .flat_map(|name| of_source(Read, name, catalogue))
        .collect()
}

/// What a statement of `/ksql` needs before it is tried. The sink of a new query, and the topics
/// and schemas that a statement creates, are checked when they are known.
pub fn of_statement(
    statement: &Statement,
    catalogue: &Catalogue,
    properties: &Properties,
) -> Result<Vec<Need>> {
    let writing = |name| of_source(Write, name, catalogue);
    let replacing = |name, or_replace: bool| {
        if or_replace {
            writing(name)
        } else {
            Vec::new()
        }
    };

    Ok(match statement {
        Statement::CreateSource(create) => {
            let topic = declared(create, "", properties)?.topic;
            [
                vec![Need::topic(Read, &topic)],
                replacing(&create.name, create.or_replace),
            ]
            .concat()
        }
        Statement::CreateAs(create) => [
            of_inputs(&create.query, catalogue),
            replacing(&create.name, create.or_replace),
        ]
        .concat(),
        Statement::InsertInto { target, query, .. } => {
            [of_inputs(query, catalogue), writing(target)].concat()
        }
        Statement::InsertValues(row) => writing(&row.target),
        Statement::DropSource {
            name,
            delete_topic: true,
            ..
        } => [writing(name), of_source(Delete, name, catalogue)].concat(),
        Statement::DropSource { name, .. } | Statement::AlterSource { name, .. } => writing(name),
        Statement::Terminate(Some(id)) | Statement::Pause(Some(id)) => match catalogue.query(id) {
            Ok(query) => vec![Need::topic(Write, &query.sink.topic)],
            Err(_) => Vec::new(),
        },
        Statement::Resume(Some(id)) => match catalogue.query(id) {
            Ok(query) => of_persistent(&query),
            Err(_) => Vec::new(),
        },
        Statement::Describe { name, .. } => of_source(Describe, name, catalogue),
        Statement::AssertTopic { topic, .. } => vec![Need::topic(Describe, &topic_name(topic)?)],
        Statement::AssertSchema {
            subject: Some(subject),
            ..
        } => {
            vec![Need::subject(SubjectUse::Read, subject)]
        }
        Statement::AssertSchema { subject: None, .. }
        | Statement::DescribeConnector(_)
        | Statement::Show(Show::Connectors(_) | Show::ConnectorPlugins) => {
            vec![Need::cluster(Describe)]
        }
        // These show only what the user may see.
        Statement::Show(_)
        | Statement::DescribeAll { .. }
        | Statement::DescribeFunction(_)
        | Statement::Explain { .. }
        | Statement::ExplainQuery(_) => Vec::new(),
        // `/ksql` refuses these, and says where to send them.
        Statement::Query(_) | Statement::Print { .. } => Vec::new(),
        // Connectors, types, system properties, all queries at once, and whatever has no rule.
        _ => vec![Need::cluster(Alter)],
    })
}

/// The sources whose topics `caller` may describe, and the queries between them whose inputs it may
/// read: the errors of a query can show records.
pub async fn visible(caller: &Caller, catalogue: &Catalogue) -> Result<Catalogue> {
    let of_query = |query: &Persistent| {
        let mut needs = of_plan(&query.plan);
        needs.push(Need::topic(Describe, &query.sink.topic));
        needs
    };

    let mut needs = Vec::new();
    for source in catalogue.sources.values() {
        needs.push(Need::topic(Describe, &source.topic));
    }
    for query in catalogue.queries.values() {
        needs.extend(of_query(query));
    }
    let grants = caller.grants(&needs).await?;

    let mut visible = catalogue.clone();
    visible
        .sources
        .retain(|_, source| grants.allows(&Need::topic(Describe, &source.topic)));
    visible
        .queries
        .retain(|_, query| of_query(query).iter().all(|need| grants.allows(need)));
    Ok(visible)
}
