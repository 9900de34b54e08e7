//! Shows the entities of `/ksql` as tables and lines. Pure.

use milena_sql_core::SqlType;
use serde_json::{Value as Json, json};

use crate::query::{Event, ResultColumn};

/// For the entities that are lists: the type, the field with the list, and the fields of an entry.
const LISTS: [(&str, &str, &[&str]); 10] = [
    (
        "streams",
        "streams",
        &["name", "topic", "keyFormat", "valueFormat", "isWindowed"],
    ),
    (
        "tables",
        "tables",
        &["name", "topic", "keyFormat", "valueFormat", "isWindowed"],
    ),
    (
        "kafka_topics",
        "topics",
        &["name", "partitions", "replicas"],
    ),
    (
        "kafka_topics_extended",
        "topics",
        &["name", "partitions", "replicas", "consumerGroupCount"],
    ),
    (
        "queries",
        "queries",
        &["id", "queryType", "state", "sinks", "queryString"],
    ),
    ("function_names", "functions", &["name", "type", "category"]),
    ("properties", "properties", &["name", "value"]),
    ("variables", "variables", &["name", "value"]),
    (
        "connector_list",
        "connectors",
        &["name", "type", "className", "state"],
    ),
    (
        "connector_plugins_list",
        "connectorsPlugins",
        &["className", "type", "version"],
    ),
];

fn items(json: &Json) -> impl Iterator<Item = &Json> {
    json.as_array().into_iter().flatten()
}

/// A string without its quotes, an array as a list, and nothing for null.
fn text(json: &Json) -> String {
    match json {
        Json::Null => String::new(),
        Json::String(text) => text.clone(),
        Json::Array(all) => Vec::from_iter(all.iter().map(text)).join(", "),
        _ => json.to_string(),
    }
}

fn table(names: &[&str], entries: impl Iterator<Item = Json>) -> Vec<Event> {
    let column = |name: &&str| ResultColumn {
        name: (*name).to_owned(),
        ty: SqlType::Any,
        is_key: false,
    };
    // The partitions and replicas of a topic follow from its replica count for each partition.
    let cell = |entry: &Json, name: &str| match (name, &entry[name]) {
        ("partitions", _) => items(&entry["replicaInfo"]).count().to_string(),
        ("replicas", _) => entry["replicaInfo"][0].to_string(),
        (_, list @ Json::Array(_)) => json!(text(list)).to_string(),
        (_, value) => value.to_string(),
    };
    let rows = entries.map(|entry| names.iter().map(|name| cell(&entry, name)).collect());
    vec![
        Event::Columns(names.iter().map(column).collect()),
        Event::Rows(rows.collect()),
    ]
}

/// A line or more for each of the fields that has a value.
fn facts(entity: &Json, names: &str) -> Vec<Event> {
    let mut events = Vec::new();
    for name in names.split(' ') {
        let value = text(&entity[name]);
        if value.is_empty() {
            continue;
        }

        let separator = if value.trim_end().contains('\n') {
            "\n"
        } else {
            " "
        };
        for line in format!("{name}:{separator}{value}").lines() {
            events.push(Event::Text(line.to_owned()));
        }
    }
    events
}

fn type_text(schema: &Json) -> String {
    let field = |field: &Json| format!("{} {}", text(&field["name"]), type_text(&field["schema"]));
    match text(&schema["type"]).as_str() {
        "ARRAY" => format!("ARRAY<{}>", type_text(&schema["memberSchema"])),
        "MAP" => format!("MAP<STRING, {}>", type_text(&schema["memberSchema"])),
        "STRUCT" => format!(
            "STRUCT<{}>",
            Vec::from_iter(items(&schema["fields"]).map(field)).join(", ")
        ),
        "DECIMAL" => {
            format!(
                "DECIMAL({}, {})",
                schema["parameters"]["precision"], schema["parameters"]["scale"]
            )
        }
        simple => simple.to_owned(),
    }
}

fn fields(description: &Json) -> Vec<Event> {
    let rows = items(&description["fields"]).map(|field| {
        json!({
            "field": field["name"],
            "type": type_text(&field["schema"]),
            "part": text(&field["type"]),
        })
    });
    table(&["field", "type", "part"], rows)
}

fn source(description: &Json) -> Vec<Event> {
    let mut description = description.clone();
    for key in ["readQueries", "writeQueries"] {
        description[key] = items(&description[key])
            .map(|query| format!("{} ({})", text(&query["id"]), text(&query["state"])))
            .collect();
    }

    let names = if description["extended"] == true {
        "name type topic partitions replication keyFormat valueFormat windowType timestamp \
         readQueries writeQueries statistics errorStats statement"
    } else {
        "name"
    };
    [facts(&description, names), fields(&description)].concat()
}

fn query(description: &Json) -> Vec<Event> {
    let errors = json!({ "error": description["queryErrors"][0]["errorMessage"] });
    let names = "id state statementText sources sinks consumerGroupId executionPlan topology";
    [
        facts(description, names),
        facts(&errors, "error"),
        fields(description),
    ]
    .concat()
}

pub fn events(entity: &Json) -> Vec<Event> {
    let kind = text(&entity["@type"]);
    let line = |text: String| vec![Event::Text(text)];
    if let Some((_, list, names)) = LISTS.iter().find(|(name, ..)| *name == kind) {
        return table(names, items(&entity[list]).cloned());
    }

    match kind.as_str() {
        "currentStatus" => {
            // The other warnings are about properties, and the shell has given those itself.
            let of_topics =
                items(&entity["warnings"]).filter(|warning| warning["topic"].is_string());
            let mut events = line(text(&entity["commandStatus"]["message"]));
            events.extend(of_topics.map(|warning| Event::Warning(text(&warning["message"]))));
            events
        }
        "warning_entity" => vec![Event::Warning(text(&entity["message"]))],
        "sourceDescription" => source(&entity["sourceDescription"]),
        "source_descriptions" => items(&entity["sourceDescriptions"])
            .flat_map(source)
            .collect(),
        "queryDescription" => query(&entity["queryDescription"]),
        "query_descriptions" => items(&entity["queryDescriptions"])
            .flat_map(query)
            .collect(),
        "type_list" => {
            let types = entity["types"].as_object().into_iter().flatten();
            table(
                &["name", "type"],
                types.map(|(name, schema)| json!({ "name": name, "type": type_text(schema) })),
            )
        }
        "describe_function" => {
            let variants = items(&entity["functions"]).map(|variant| {
                let types = items(&variant["arguments"]).map(|argument| argument["type"].clone());
                json!({ "arguments": Json::from_iter(types), "result": variant["returnType"] })
            });
            let mut events = facts(entity, "name type description");
            events.extend(table(&["arguments", "result"], variants));
            events
        }
        "connector_description" => {
            let status = &entity["status"];
            let tasks = items(&status["tasks"]).cloned();
            let head = [
                facts(status, "name type"),
                facts(&status["connector"], "state trace"),
                facts(entity, "connectorClass topics"),
            ];
            [head.concat(), table(&["id", "state", "trace"], tasks)].concat()
        }
        "connector_info" => {
            let mut events = line(format!(
                "Created connector {}",
                text(&entity["info"]["name"])
            ));
            events.extend(
                items(&entity["warnings"]).map(|warning| Event::Warning(text(&warning["message"]))),
            );
            events
        }
        "drop_connector" => line(format!(
            "Dropped connector {}",
            text(&entity["connectorName"])
        )),
        "terminate_query" => line("Query terminated.".to_owned()),
        "assert_topic" | "assert_schema" => line("The assertion holds.".to_owned()),
        _ => line(entity.to_string()),
    }
}
