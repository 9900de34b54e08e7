//! An entry of the statements log, in the JSON of ksqlDB's command topic.

use milena_access::Creator;
use milena_sql_core::ast::{Name, SourceKind, Statement};
use serde_json::{Value, json};

use crate::plan::KeyComparison;
use crate::settings::{Properties, properties_of};
use crate::source::kind_name;

/// A statement with everything that its effect depends on.
#[derive(Clone, Debug, Default)]
pub struct Command {
    /// Variables are replaced, and columns from the registry are written out.
    pub statement: String,
    /// The topics and stores of its query depend on this.
    pub key_comparison: KeyComparison,
    pub properties: Properties,
    /// Topics, partitions and offsets where a new query starts, unless that is at the beginning.
    pub start_offsets: Vec<(String, i32, i64)>,
    /// The id that ksqlDB gave the query, if ksqlDB wrote the entry.
    pub foreign_query_id: Option<String>,
    /// For a user with ACLs: the topics behind the statement's names when its permissions were
    /// checked. The command is refused if its text names others when it is replayed.
    pub checked_topics: Option<Vec<String>>,
    /// For a query of a user with ACLs: that user. The query runs only while it has the
    /// permissions.
    pub creator: Option<Creator>,
    /// Whether it comes from `ksql.queries.file`. Its query is terminated when the file no longer
    /// has it.
    pub is_from_file: bool,
}

impl Command {
    pub fn encode(&self) -> String {
        let mut command = json!({
            "statement": self.statement,
            "comparesKeyValues": self.key_comparison == KeyComparison::Values,
            "streamsProperties": self.properties,
            "originalProperties": {},
            "startOffsets": self.start_offsets,
        });
        if let Some(topics) = &self.checked_topics {
            command["checkedTopics"] = json!(topics);
        }

        if let Some(creator) = &self.creator {
            command["creator"] = creator.to_json();
        }

        if self.is_from_file {
            command["fromQueriesFile"] = json!(true);
        }

        command.to_string()
    }

    pub fn decode(bytes: &[u8]) -> Option<Command> {
        let mut json: Value = serde_json::from_slice(bytes).ok()?;
        let compares_values = json["comparesKeyValues"] == true;

        // Of the settings that ksqlDB's server had, only the default formats count.
        let mut properties = properties_of(&json["originalProperties"]);
        properties.retain(|key, _| key.starts_with("ksql.persistence.default.format."));
        properties.extend(properties_of(&json["streamsProperties"]));

        let creator = match json.get("creator") {
            Some(creator) => Some(Creator::from_json(creator)?),
            None => None,
        };

        Some(Command {
            creator,
            is_from_file: json["fromQueriesFile"] == true,
            statement: json["statement"].as_str()?.to_owned(),
            properties,
            key_comparison: if compares_values {
                KeyComparison::Values
            } else {
                KeyComparison::Bytes
            },
            foreign_query_id: json["plan"]["queryPlan"]["queryId"]
                .as_str()
                .map(str::to_owned),
            checked_topics: serde_json::from_value(json["checkedTopics"].take())
                .unwrap_or_default(),
            start_offsets: serde_json::from_value(json["startOffsets"].take()).unwrap_or_default(),
        })
    }
}

/// ksqlDB's id of a command, such as ``stream/`ORDERS`/create``. `None` if the statement does not
/// go into the log.
pub fn command_id(statement: &Statement) -> Option<String> {
    let source =
        |kind, name: &str, action| format!("{}/`{name}`/{action}", kind_name(kind).to_lowercase());

    let control = |action, query: &Option<Name>| {
        let id = query.as_ref().map_or("ALL", |id| &id.text);
        format!("{action}/{id}/execute")
    };

    Some(match statement {
        Statement::CreateSource(create) => source(create.kind, &create.name.text, "create"),
        Statement::CreateAs(create) => source(create.kind, &create.name.text, "create"),
        Statement::InsertInto { target, .. } => source(SourceKind::Stream, &target.text, "create"),
        Statement::DropSource { kind, name, .. } => source(*kind, &name.text, "drop"),
        Statement::AlterSource { kind, name, .. } => source(*kind, &name.text, "alter"),
        Statement::CreateType { name, .. } => format!("type/{}/create", name.text),
        Statement::DropType { name, .. } => format!("type/{}/drop", name.text),
        Statement::Terminate(query) => control("terminate", query),
        Statement::Pause(query) => control("pause", query),
        Statement::Resume(query) => control("resume", query),
        Statement::AlterSystem { name, .. } => format!("cluster/{name}/alter"),
        _ => return None,
    })
}
