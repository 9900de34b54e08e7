//! Creates indices, data streams and mappings before their first document.

use std::collections::BTreeSet;

use milena_connect_api::{Error, Json, Record, Result};
use milena_http::encode;
use serde_json::json;

use crate::action::style;
use crate::document::mapping;
use crate::service::{Reply, Service};
use crate::settings::Settings;
use crate::target::Template;

/// The most names that are remembered. A router by time makes new ones for ever.
const READY_MAX: usize = 10_000;

#[derive(Default)]
pub struct Indices {
    ready: BTreeSet<String>,
}

impl Indices {
    /// Makes sure that `name` exists and has a mapping for `record`, its first document.
    pub async fn prepare(
        &mut self,
        service: &mut Service,
        settings: &Settings,
        name: &str,
        record: &Record,
    ) -> Result<()> {
        if self.ready.contains(name) {
            return Ok(());
        }

        let mut reply = read_mappings(service, name).await?;
        if reply.status == 404 && settings.targets.existing.is_none() {
            create(service, settings, name).await?;
            // An index template may have given it a mapping.
            reply = read_mappings(service, name).await?;
        }

        // A user who may only write needs no mapping if schemas are ignored.
        let style = style(settings, record);
        let is_write_only = reply.status == 403 && !style.is_mapped;
        if !is_write_only {
            let mappings = reply.into_success(&format!("read the mapping of `{name}`"))?;
            if style.is_mapped && !has_fields(&mappings, settings.targets.time_field()) {
                put_mapping(service, settings, name, record).await?;
            }
        }

        if self.ready.len() >= READY_MAX {
            self.ready.clear();
        }
        self.ready.insert(name.to_owned());
        Ok(())
    }
}

pub async fn read_mappings(service: &mut Service, name: &str) -> Result<Reply> {
    service.get(&format!("/{}/_mapping", encode(name))).await
}

/// An alias or a data stream gives the mappings of several indices. A new data stream has its time
/// field.
fn has_fields(mappings: &Json, time_field: Option<&str>) -> bool {
    let indices = mappings.as_object().into_iter().flatten();
    indices
        .filter_map(|(_, index)| index["mappings"]["properties"].as_object())
        .any(|fields| fields.keys().any(|name| Some(name.as_str()) != time_field))
}

async fn create(service: &mut Service, settings: &Settings, name: &str) -> Result<()> {
    let mut path = format!("/{}", encode(name));
    if let Some(streams) = &settings.targets.data_streams {
        path = format!("/_data_stream{path}");
        if let Some(template) = &streams.template {
            create_template(service, template, name).await?;
        }
    }

    // Another task may have been faster.
    let reply = service.put(&path, None).await?;
    if reply.error_type() != "resource_already_exists_exception" {
        reply.into_success(&format!("create `{name}`"))?;
    }
    Ok(())
}

async fn create_template(service: &mut Service, template: &Template, stream: &str) -> Result<()> {
    let own_name = format!("{stream}-connector-data-stream-template");
    let name = template.name.as_ref().unwrap_or(&own_name);
    let path = format!("/_index_template/{}", encode(name));
    let what = format!("create the index template `{name}`");

    let mut reply = service.get(&path).await?;
    if reply.status == 404 {
        let body = json!({
            "index_patterns": [stream],
            "priority": 200,
            "data_stream": { "timestamp_field": { "name": template.timestamp_field } },
        });
        reply = service.put(&path, Some(&body)).await?;
    }
    reply.into_success(&what).map(drop)
}

/// A failure here is fatal: a retry would get the same answer, and skipping the record would skip
/// all others with its schema too.
async fn put_mapping(
    service: &mut Service,
    settings: &Settings,
    name: &str,
    record: &Record,
) -> Result<()> {
    let Some(schema) = &record.value.schema else {
        return Err(Error::Fatal(format!(
            "`{name}` has no mapping, and the records have no schema to make one from; set \
             schema.ignore=true"
        )));
    };

    let mut body = mapping(schema, style(settings, record));
    if let Some(field) = settings.targets.time_field()
        && let Some(fields) = body["properties"].as_object_mut()
    {
        // The data stream has mapped this field, and its type cannot change.
        fields.remove(field);
    }

    let path = format!("/{}/_mapping", encode(name));
    let reply = service.put(&path, Some(&body)).await?;
    let what = format!("make the mapping of `{name}` from the schema");
    reply.into_success(&what).map(drop)
}
