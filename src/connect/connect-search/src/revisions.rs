//! Reads the revisions that upserts depend on. The Java connectors read no documents, so this has to
//! work wherever they can write.

use milena_connect_api::{Error, Json, Result};
use milena_http::encode;
use serde_json::json;

use crate::bulk::{self, Revision, Revisions};
use crate::service::{Service, unexpected};

/// The revisions of `ids` in the index or alias `name`. `None` if the user may only write.
pub async fn read(service: &mut Service, name: &str, ids: &[&str]) -> Result<Option<Revisions>> {
    let request = json!({ "ids": ids });
    let mut reply = service.post(&path(name), &request).await?;

    // An alias of several indices takes writes, but no reads by id. Its write index is looked up
    // each time, since a rollover changes it.
    if first_error(&reply.body) == "illegal_argument_exception" {
        let aliases = service.get(&format!("/_alias/{}", encode(name))).await?;
        if aliases.status == 403 {
            return Ok(None);
        }
        if let Some(path) = path_behind_alias(name, &aliases.body) {
            reply = service.post(&path, &request).await?;
        }
    }

    if reply.status == 403 || first_error(&reply.body) == "security_exception" {
        return Ok(None);
    }
    let body = reply.into_success(&format!("read from `{name}`"))?;
    revisions(&body, ids.len()).map(Some)
}

fn path(index: &str) -> String {
    format!("/{}/_mget?_source=false", encode(index))
}

/// The path that reads from where `alias` writes.
fn path_behind_alias(alias: &str, indices: &Json) -> Option<String> {
    let mut indices = indices.as_object()?.iter();
    let (name, index) =
        indices.find(|(_, index)| index["aliases"][alias]["is_write_index"] == true)?;

    Some(match index["aliases"][alias]["index_routing"].as_str() {
        Some(routing) => format!("{}&routing={}", path(name), encode(routing)),
        None => path(name),
    })
}

fn first_error(reply: &Json) -> &Json {
    &reply["docs"][0]["error"]["type"]
}

fn revisions(reply: &Json, count: usize) -> Result<Revisions> {
    let documents = reply["docs"].as_array().filter(|all| all.len() == count);
    let documents = documents.ok_or_else(|| unexpected("a request for documents"))?;

    let mut revisions = Revisions::new();
    for document in documents {
        let error = &document["error"];
        let is_missing = document["found"] == false || error["type"] == "index_not_found_exception";
        if is_missing {
            continue;
        }

        // Errors of single documents have no status.
        if !error.is_null() {
            let reason = format!("cannot read a document: {}", bulk::describe(error));
            return Err(match error["type"].as_str() {
                Some("illegal_argument_exception" | "security_exception") => Error::Fatal(reason),
                _ => Error::Retriable(reason),
            });
        }

        let (Some(id), Some(sequence_number), Some(primary_term)) = (
            document["_id"].as_str(),
            document["_seq_no"].as_u64(),
            document["_primary_term"].as_u64(),
        ) else {
            return Err(unexpected("a request for documents"));
        };
        let revision = Revision {
            sequence_number,
            primary_term,
        };
        revisions.insert(id.to_owned(), revision);
    }
    Ok(revisions)
}
