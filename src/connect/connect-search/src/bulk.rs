//! The body of a bulk request, and what its reply says about each action. Pure.

use std::collections::BTreeMap;
use std::io::Write;

use milena_connect_api::Json;
use milena_text::json::Quoted;

use crate::action::{Action, Mode};
use crate::target::shortened;

/// The longest text of the service that is passed on.
const REASON_BYTES_MAX: usize = 500;

/// Rejections with the status 400 that are no fault of the document. Skipping them would skip every
/// record.
const SETUP_MISTAKES: [&str; 5] = [
    "no write index is defined",
    "pipeline with id",
    "op_type of create",
    "invalid_index_name_exception",
    "shards open",
];

/// The state of a document that a conditional action depends on.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Revision {
    pub sequence_number: u64,
    pub primary_term: u64,
}

/// The revisions of documents by their ids. A missing one does not exist.
pub type Revisions = BTreeMap<String, Revision>;

#[derive(Clone, PartialEq, Debug)]
pub enum Outcome {
    Written,
    /// The document has another version or revision than the action needs.
    Conflict,
    /// The service will never accept this document.
    Malformed(String),
    /// It may succeed later.
    Unavailable(String),
    /// No document will succeed until a person has changed something.
    Refused(String),
    /// The reply does not tell which item is this action's. It has to be sent alone.
    Unclear,
}

/// Without `revisions`, upserts have no condition, like those of the Java connectors.
pub fn request(actions: &[&Action], revisions: Option<&Revisions>, is_stream: bool) -> Vec<u8> {
    let mut body = Vec::new();
    for action in actions {
        let revision = revisions.and_then(|all| all.get(&action.id));
        let operation = match (&action.document, action.mode, revision) {
            (None, ..) => "delete",
            (_, Mode::Conditional, None) if revisions.is_some() => "create",
            (_, Mode::Conditional, _) => "update",
            _ if is_stream => "create",
            _ => "index",
        };
        let condition = match (action.mode, revision) {
            (Mode::Versioned(version), _) => {
                format!(r#","version":{version},"version_type":"external""#)
            }
            (Mode::Conditional, Some(revision)) => format!(
                r#","if_seq_no":{},"if_primary_term":{}"#,
                revision.sequence_number, revision.primary_term
            ),
            _ => String::new(),
        };

        let id = match action.mode {
            Mode::Unnamed => String::new(),
            _ => format!(r#""_id":{}"#, Quoted(&action.id)),
        };
        writeln!(body, r#"{{"{operation}":{{{id}{condition}}}}}"#)
            .expect("a vector takes all bytes");

        let Some(document) = &action.document else {
            continue;
        };
        if operation == "update" {
            // An update that changes nothing must still give a new sequence number. Otherwise a
            // late request with the old number would be applied after it.
            body.extend_from_slice(br#"{"detect_noop":false,"doc":"#);
            body.extend_from_slice(&document.json);
            if revision.is_none() {
                body.extend_from_slice(br#","doc_as_upsert":true"#);
            }
            body.push(b'}');
        } else {
            body.extend_from_slice(&document.json);
        }
        body.push(b'\n');
    }
    body
}

/// One outcome for each of `ids`, or `None` if `reply` is not the reply to such a request.
///
/// Items should be in the order of the request, but some versions of OpenSearch mix them up when an
/// ingest pipeline runs. Trusting the order would then skip a good document and count a rejected
/// one as written. So items are found by their ids.
pub fn outcomes(ids: &[&str], reply: &Json, is_stream: bool) -> Option<Vec<Outcome>> {
    let items = reply["items"].as_array()?;
    if items.len() != ids.len() {
        return None;
    }

    let mut all = Vec::with_capacity(items.len());
    let mut by_id: BTreeMap<&str, Vec<Outcome>> = BTreeMap::new();
    for item in items {
        let (_, item) = item.as_object()?.iter().next()?;
        let outcome = outcome(item)?;
        let id = item["_id"].as_str().unwrap_or_default();
        by_id.entry(id).or_default().push(outcome.clone());
        all.push(outcome);
    }

    // This also covers a single action, and a pipeline that changes ids.
    if all.iter().all(|outcome| *outcome == all[0]) {
        return Some(all);
    }

    // Without an id there is only the order, and sending an action again would double its document.
    if ids.contains(&"") {
        return Some(all);
    }

    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for id in ids {
        *counts.entry(id).or_default() += 1;
    }

    let mut agreed = BTreeMap::new();
    for (id, count) in counts {
        let found = by_id.remove(id).filter(|found| found.len() == count);
        let own = found.map(|found| of_one_document(found, is_stream));
        agreed.insert(id, own.unwrap_or_default().into_iter());
    }

    let mut next = |id| agreed.get_mut(id)?.next();
    Some(
        ids.iter()
            .map(|id| next(id).unwrap_or(Outcome::Unclear))
            .collect(),
    )
}

/// The outcomes of the actions on one document in their order, whichever order `found` has.
fn of_one_document(mut found: Vec<Outcome>, is_stream: bool) -> Vec<Outcome> {
    if found.iter().all(|outcome| *outcome == found[0]) {
        return found;
    }

    let is_settled = |outcome: &Outcome| matches!(outcome, Outcome::Written | Outcome::Conflict);
    if !found.iter().all(is_settled) {
        found.fill(Outcome::Unclear);
    } else if is_stream {
        // The first action has taken the id, and the others are not stored.
        found.sort_by_key(|outcome| *outcome == Outcome::Conflict);
    } else {
        // A replay has old and new records of a key. The document now has the newest.
        found.fill(Outcome::Written);
    }
    found
}

fn outcome(item: &Json) -> Option<Outcome> {
    let status = item["status"].as_u64()?;
    let error = &item["error"];
    // Deleting a missing document gives 404 without an error.
    if error.is_null() {
        return matches!(status, 200..300 | 404).then_some(Outcome::Written);
    }

    let reason = describe(error);
    let kind = error["type"].as_str().unwrap_or_default();
    // The reason of a parser quotes the document, which must not decide about the task.
    let is_setup_mistake =
        !kind.contains("parsing") && SETUP_MISTAKES.iter().any(|words| reason.contains(words));

    Some(match (status, kind) {
        (409, _) | (_, "document_missing_exception") => Outcome::Conflict,
        (_, "fail_processor_exception") => Outcome::Malformed(reason),
        _ if is_temporary(status, kind) => Outcome::Unavailable(reason),
        (400, _) if !is_setup_mistake => Outcome::Malformed(reason),
        _ => Outcome::Refused(reason),
    })
}

/// Whether a failure with this status and this type of error may end by itself.
pub fn is_temporary(status: u64, kind: &str) -> bool {
    // A full disk blocks writes with 403 in some versions. An index is closed for maintenance.
    matches!(status, 408 | 429 | 500..600)
        || matches!(kind, "cluster_block_exception" | "index_closed_exception")
}

/// The service's own words for the member `error` of a reply or an item.
pub fn describe(error: &Json) -> String {
    let text = match (error["type"].as_str(), error["reason"].as_str()) {
        (Some(kind), Some(reason)) => format!("{kind}: {reason}"),
        _ => error.as_str().map_or(error.to_string(), str::to_owned),
    };

    // The values of records do not belong in states and logs.
    let without_value = text.split(" Preview of field's value").next();
    shortened(without_value.unwrap_or_default(), REASON_BYTES_MAX).replace(char::is_control, " ")
}
