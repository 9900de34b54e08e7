//! The entities for `SHOW`, `DESCRIBE` and `EXPLAIN`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_client::GroupFilter;
use milena_sql_core::ast::{ColumnRole, Name, Show, SourceKind, Statement};
use milena_sql_core::{FunctionInfo, FunctionKind, Parsed, SqlError, SqlType, functions};
use serde_json::{Map, Value as Json, json};

use super::Server;
use super::queries::Running;
use crate::catalogue::{Catalogue, Persistent};
use crate::cluster::Cluster;
use crate::error::{Result, refuse};
use crate::plan::{Plan, Target, topology};
use crate::prepare::rehearse;
use crate::services::Services;
use crate::settings::{Session, is_internal};
use crate::source::{Source, SourceColumn, kind_name};

fn schema_info(ty: &SqlType) -> Json {
    let mut info = json!({ "type": ty.base_name(), "fields": null, "memberSchema": null });
    match ty {
        SqlType::Array(member) | SqlType::Map(_, member) => {
            info["memberSchema"] = schema_info(member)
        }
        SqlType::Struct(fields) => {
            info["fields"] = fields
                .iter()
                .map(|it| json!({ "name": it.name, "schema": schema_info(&it.ty) }))
                .collect();
        }
        SqlType::Decimal { precision, scale } => {
            info["parameters"] = json!({ "precision": precision, "scale": scale })
        }
        _ => {}
    }

    info
}

fn field_info(column: &SourceColumn) -> Json {
    let mut info = json!({ "name": column.name, "schema": schema_info(&column.ty) });
    match &column.role {
        ColumnRole::Value => {}
        ColumnRole::Key | ColumnRole::PrimaryKey => info["type"] = json!("KEY"),
        ColumnRole::Headers => info["type"] = json!("HEADER"),
        ColumnRole::Header(key) => {
            info["type"] = json!("HEADER");
            info["headerKey"] = json!(key);
        }
    }

    info
}

fn function_kind(info: &FunctionInfo) -> &'static str {
    match info.kind {
        FunctionKind::Scalar => "SCALAR",
        FunctionKind::Aggregate => "AGGREGATE",
        FunctionKind::Table => "TABLE",
    }
}

pub fn function(name: &Name) -> Result<Json> {
    let Some(info) = milena_sql_core::function(&name.text.to_uppercase()) else {
        let error = SqlError::new(
            name.at,
            format!("Can't find any functions with the name '{}'.", name.text),
        );
        return Err(error
            .suggest(&name.text, functions().map(|it| it.name))
            .into());
    };

    let variant = |(arguments, result): (Vec<&str>, &str)| {
        let argument = |ty: &str| json!({ "name": "", "type": ty, "description": "", "isVariadic": ty.ends_with("...") });
        json!({ "arguments": Json::from_iter(arguments.into_iter().map(argument)), "returnType": result, "description": "" })
    };
    Ok(json!({
        "@type": "describe_function", "name": info.name, "description": info.description, "author": "Milena", "version": "",
        "path": "internal", "type": function_kind(info), "functions": Json::from_iter(info.variants().into_iter().map(variant)),
    }))
}

fn list_sources(kind: SourceKind, catalogue: &Catalogue) -> Json {
    let info = |it: &Arc<Source>| {
        json!({
            "type": kind_name(kind), "name": it.name, "topic": it.topic.as_str(), "keyFormat": it.key.format.name(),
            "valueFormat": it.value.format.name(), "isWindowed": it.window.is_some(),
        })
    };
    let key = if kind == SourceKind::Stream {
        "streams"
    } else {
        "tables"
    };
    json!({ "@type": key, key: Json::from_iter(catalogue.sources.values().filter(|it| it.kind == kind).map(info)) })
}

async fn list_topics(cluster: &Cluster, all: bool, extended: bool) -> Result<Json> {
    let client = &cluster.client;

    // for each topic, the groups that have offsets in it
    let mut groups = BTreeMap::<_, BTreeSet<String>>::new();
    if extended {
        let ids = Vec::from_iter(
            client
                .list_groups(&GroupFilter::default())
                .await?
                .into_iter()
                .map(|group| group.id),
        );

        for (id, offsets) in client.committed_offsets(&ids).await? {
            offsets
                .into_iter()
                .flatten()
                .for_each(|(at, _)| _ = groups.entry(at.topic).or_default().insert(id.clone()));
        }
    }

    let mut topics = Vec::new();
    for (name, info) in cluster
        .topics()
        .await?
        .into_iter()
        .filter(|(it, _)| all || !is_internal(it.as_str()))
    {
        let replicas = Json::from_iter(
            info.partitions
                .values()
                .map(|partition| partition.replicas.len()),
        );
        let mut topic = json!({ "name": name.as_str(), "replicaInfo": replicas });
        if extended {
            topic["consumerGroupCount"] = json!(groups.get(&name).map_or(0, BTreeSet::len));
        }
        topics.push(topic);
    }

    Ok(
        json!({ "@type": if extended { "kafka_topics_extended" } else { "kafka_topics" }, "topics": topics }),
    )
}

impl Server {
    pub(super) async fn show(
        &self,
        what: Show,
        cluster: &Cluster,
        catalogue: &Catalogue,
        session: &Session,
    ) -> Result<Json> {
        Ok(match what {
            Show::Sources {
                kind,
                extended: false,
            } => list_sources(kind, catalogue),
            Show::Sources {
                kind,
                extended: true,
            } => self.describe_all(kind, true, catalogue).await?,
            Show::Topics { all, extended } => list_topics(cluster, all, extended).await?,
            Show::Queries { extended: false } => {
                let mut queries = Vec::from_iter(
                    catalogue
                        .queries
                        .values()
                        .map(|query| self.running_query(query)),
                );
                queries.extend(self.transient_queries(&cluster.caller).await?);
                json!({ "@type": "queries", "queries": queries })
            }
            Show::Queries { extended: true } => {
                let all = catalogue
                    .queries
                    .values()
                    .map(|query| self.persistent_description(query));
                json!({ "@type": "query_descriptions", "queryDescriptions": all.collect::<Result<Json>>()? })
            }
            Show::Connectors(kind) => self.list_connectors(kind).await?,
            Show::ConnectorPlugins => self.list_plugins().await?,
            Show::Functions => {
                let info = |it: &FunctionInfo| json!({ "name": it.name, "type": function_kind(it), "category": it.category });
                json!({ "@type": "function_names", "functions": Json::from_iter(functions().map(info)) })
            }
            Show::Types => {
                let types = catalogue
                    .types
                    .iter()
                    .map(|(name, ty)| (name.clone(), schema_info(ty)));
                json!({ "@type": "type_list", "types": Map::from_iter(types) })
            }
            Show::Variables => {
                let variables = session
                    .variables
                    .iter()
                    .map(|(name, value)| json!({ "name": name, "value": value }));
                json!({ "@type": "variables", "variables": Json::from_iter(variables) })
            }
            Show::Properties => self.list_properties(catalogue, session),
        })
    }

    fn list_properties(&self, catalogue: &Catalogue, session: &Session) -> Json {
        let full = |key: &str| {
            if key.starts_with("ksql.") || key.starts_with("milena.") {
                key.to_owned()
            } else {
                format!("ksql.streams.{key}")
            }
        };

        let urls = [
            ("ksql.schema.registry.url", &self.settings.registry),
            ("ksql.connect.url", &self.settings.connect),
        ];
        let mut all = self.properties(catalogue, session);
        all.extend(
            urls.into_iter()
                .filter_map(|(key, url)| Some((key.to_owned(), url.as_ref()?.to_string()))),
        );
        all.insert(
            "ksql.service.id".to_owned(),
            self.settings.service_id.clone(),
        );

        let property = |(key, value): (&String, &String)| json!({ "name": full(key), "scope": "KSQL", "value": value, "editable": crate::settings::check_key(key).is_ok() });
        json!({
            "@type": "properties", "properties": Json::from_iter(all.iter().map(property)), "defaultProperties": [],
            "overwrittenProperties": Json::from_iter(session.properties.keys().map(|key| full(key))),
        })
    }

    fn running(&self, query: &Persistent) -> Option<Arc<Running>> {
        self.running
            .with_now(|running| running.get(&self.application_id(query)).cloned())
    }

    /// Its state on this server, and the error that stops it.
    fn state(&self, query: &Persistent) -> (&'static str, Option<(String, i64)>) {
        match self
            .running(query)
            .and_then(|running| running.report.with_now(|report| report.error.clone()))
        {
            _ if query.is_paused => ("PAUSED", None),
            None => ("RUNNING", None),
            error => ("ERROR", error),
        }
    }

    fn running_query(&self, query: &Persistent) -> Json {
        let state = self.state(query).0;
        json!({
            "id": query.id, "queryString": query.command.statement, "sinks": [query.sink.name], "queryType": "PERSISTENT",
            "sinkKafkaTopics": [query.sink.topic.as_str()], "statusCount": { state: 1 }, "state": state,
        })
    }

    pub(super) async fn source_description(
        &self,
        source: &Source,
        extended: bool,
        catalogue: &Catalogue,
    ) -> Result<Json> {
        let (partitions, replicas) = self.cluster.topic(&source.topic).await?.unwrap_or_default();
        let mut statistics = String::new();
        let mut errors = String::new();
        for query in catalogue.writers(&source.name) {
            let Some(running) = self.running(query) else {
                continue;
            };

            if let Some(streams) = running
                .report
                .with_now(|report| report.streams(query.sequence))
            {
                let records = streams.metrics().records;
                statistics += &format!(
                    "{}: {} records processed on this server\n",
                    query.id, records.processed
                );
            }

            if let Some((count, first)) = running.problems.summary() {
                errors += &format!(
                    "{}: {count} records or expressions failed on this server; the first: {first}\n",
                    query.id
                );
                for (number, problem) in running.problems.latest_after(1) {
                    errors += &format!("{}: problem {number}: {problem}\n", query.id);
                }
            }
        }

        Ok(json!({
            "name": source.name, "type": kind_name(source.kind), "topic": source.topic.as_str(), "statement": source.statement,
            "windowType": source.window.map(|window| window.name()), "fields": Json::from_iter(source.columns.iter().map(field_info)),
            "readQueries": Json::from_iter(catalogue.readers(&source.name).map(|query| self.running_query(query))),
            "writeQueries": Json::from_iter(catalogue.writers(&source.name).map(|query| self.running_query(query))),
            "timestamp": source.timestamp.as_ref().map_or("", |column| &column.name), "extended": extended,
            "keyFormat": source.key.format.name(), "valueFormat": source.value.format.name(), "partitions": partitions,
            "replication": replicas, "statistics": statistics, "errorStats": errors, "queryOffsetSummaries": [],
            "sourceConstraints": Json::from_iter(catalogue.readers(&source.name).map(|query| query.sink.name.as_str())),
            "clusterStatistics": [], "clusterErrorStats": [],
        }))
    }

    pub(super) async fn describe(
        &self,
        name: &Name,
        extended: bool,
        catalogue: &Catalogue,
    ) -> Result<Json> {
        let description = self
            .source_description(&*catalogue.source(name)?, extended, catalogue)
            .await?;
        Ok(json!({ "@type": "sourceDescription", "sourceDescription": description }))
    }

    pub(super) async fn describe_all(
        &self,
        kind: SourceKind,
        extended: bool,
        catalogue: &Catalogue,
    ) -> Result<Json> {
        let mut all = Vec::new();
        for source in catalogue
            .sources
            .values()
            .filter(|source| source.kind == kind)
        {
            all.push(self.source_description(source, extended, catalogue).await?);
        }

        Ok(json!({ "@type": "source_descriptions", "sourceDescriptions": all }))
    }

    fn plan_description(&self, plan: &Arc<Plan>, application: &str, text: &str) -> Result<Json> {
        let around = self.cluster.surroundings();
        let topology = topology(
            application,
            plan,
            &Target::Client,
            &Default::default(),
            &around,
        )?
        .describe();

        let field = |it: &crate::plan::Selected| {
            let role = if it.key.is_some() {
                ColumnRole::Key
            } else {
                ColumnRole::Value
            };
            field_info(&SourceColumn {
                name: it.name.clone(),
                ty: it.expr.ty().clone(),
                role,
            })
        };

        Ok(json!({
            "id": "", "statementText": text, "windowType": plan.window.map(|window| window.name()), "sinks": [],
            "fields": Json::from_iter(plan.select.iter().map(field)), "topology": topology, "queryType": "PUSH",
            "sources": Json::from_iter(plan.inputs.iter().map(|input| input.source.name.as_str())), "queryErrors": [],
            "executionPlan": String::from_iter(plan.steps.iter().flat_map(|step| [" > ", step, "\n"])),
            "overriddenProperties": {}, "ksqlHostQueryStatus": {}, "tasksMetadata": [], "consumerGroupId": "",
        }))
    }

    fn persistent_description(&self, query: &Persistent) -> Result<Json> {
        let application = self.application_id(query);
        let (state, error) = self.state(query);
        let mut it = self.plan_description(&query.plan, &application, &query.command.statement)?;
        it["topology"] = json!(
            it["topology"]
                .as_str()
                .map(|text| text.replace(Target::CLIENT_TOPIC, query.sink.topic.as_str()))
        );
        it["id"] = json!(query.id);
        it["sinks"] = json!([query.sink.name]);
        it["queryType"] = json!("PERSISTENT");
        it["state"] = json!(state);
        it["consumerGroupId"] = json!(application);
        it["overriddenProperties"] = json!(query.command.properties);

        let error = error
            .map(|(message, time)| json!({ "timestamp": time, "errorMessage": message, "type": "UNKNOWN" }));
        it["queryErrors"] = Json::from_iter(error);
        Ok(it)
    }

    pub(super) fn explain_running(&self, id: &Name, catalogue: &Catalogue) -> Result<Json> {
        Ok(
            json!({ "@type": "queryDescription", "queryDescription": self.persistent_description(&*catalogue.query(id)?)? }),
        )
    }

    pub(super) async fn explain(
        &self,
        parsed: &Parsed,
        cluster: &Cluster,
        catalogue: &Catalogue,
        session: &Session,
    ) -> Result<Json> {
        let description = match &parsed.statement {
            Statement::Query(query) => {
                let plan = crate::query::plan(cluster, catalogue, query).await?.0;
                self.plan_description(&Arc::new(plan), "query", &parsed.text)?
            }
            _ => {
                let (prepared, _) = rehearse(
                    cluster,
                    catalogue,
                    parsed,
                    &self.properties(catalogue, session),
                )
                .await?;
                let Some(query) = prepared.query else {
                    refuse!(parsed.at; "The statement does not run a query.")
                };

                let mut it = self.plan_description(&query.plan, "query", &parsed.text)?;
                it["sinks"] = json!([query.sink.name]);
                it["queryType"] = json!("PERSISTENT");
                it
            }
        };
        Ok(json!({ "@type": "queryDescription", "queryDescription": description }))
    }
}
