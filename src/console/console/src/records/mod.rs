//! Browses, searches and downloads the records of a topic.

mod connect_topics;
mod cursor;
mod decode;
mod log_reader;
mod scan;
mod view;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use milena_access::{Need, Operation};
use milena_admin::dead_letters::{Letter, is_dead_letter_topic};
use milena_http::header::{CONTENT_DISPOSITION, HeaderValue};
use milena_http::{Response, StatusCode, response};
use milena_search::{Condition, csv};
use milena_types::{
    ErrorCode, Isolation, NodeId, Offset, PartitionIndex, TopicName, TopicPartition,
};
use serde_json::json;

use crate::call::Call;
use crate::error::{Error, Result};
use crate::position::Position;
use cursor::Cursor;
use log_reader::{Direction, Marked};
use scan::{Limits, Scan};
use view::{Detail, Filter, Form};

pub use connect_topics::{
    refuse_connect_patterns, refuse_connect_sink, refuse_connect_sources, refuse_connect_topics,
};
pub use decode::{Decoder, sentence};
pub use log_reader::Outcome;

/// A cursor has an offset for each partition, and must fit into a URL.
const PARTITIONS_MAX: usize = 1000;

const SEARCH_RECORDS_DEFAULT: usize = 50;
const SEARCH: Limits = Limits {
    records: 500,
    bytes: 2 << 20,
    time: Duration::from_secs(2),
};

const DOWNLOAD_RECORDS_DEFAULT: usize = 10_000;
const DOWNLOAD: Limits = Limits {
    records: 100_000,
    bytes: 32 << 20,
    time: Duration::from_secs(20),
};

/// One step of a search or a tail.
pub async fn search(call: &Call<'_>) -> Result<Response> {
    let limits = Limits {
        records: call.limit(SEARCH_RECORDS_DEFAULT, SEARCH.records)?,
        ..SEARCH
    };

    let _turn = call.context.scans.acquire().await;
    let mut scan = start(call, Form::Page(Detail::LIST)).await?;
    let found = scan.step(limits).await;

    // The records are JSON already.
    let records = Vec::from_iter(found.into_iter().map(|record| record.text)).join(",");
    let scanned = scan.scanned;
    let cursor = scan.cursor();
    let is_done = scan.is_done();
    let warning = json!(scan.warning());
    let unseen_fields = json!(scan.unseen_fields());
    let is_for_letters = is_dead_letter_topic(call.name()?);
    let body = format!(
        "{{\"records\":[{records}],\"scanned\":{scanned},\"cursor\":\"{cursor}\",\
         \"is_done\":{is_done},\"warning\":{warning},\"unseen_fields\":{unseen_fields},\
         \"is_dead_letter_topic\":{is_for_letters}}}"
    );
    Ok(response(StatusCode::OK, "application/json", body))
}

/// A file with one record on each line. If it lacks records, its last line says so.
pub async fn download(call: &Call<'_>) -> Result<Response> {
    let mut left = Limits {
        records: call.limit(DOWNLOAD_RECORDS_DEFAULT, DOWNLOAD.records)?,
        ..DOWNLOAD
    };
    let form = match call.text("form") {
        None => Form::Page(Detail::ALL),
        Some("record") => Form::Record,
        Some("csv") => Form::Csv,
        Some(_) => {
            return Err(Error::invalid(
                "`form` must be record or csv, or be left out.",
            ));
        }
    };

    let _turn = call.context.scans.acquire().await;
    let mut scan = start(call, form).await?;
    let clock = &call.client().runtime().clock;
    let deadline = clock.now().after(left.time);

    let is_csv = matches!(form, Form::Csv);
    let mut lines = String::new();
    if is_csv {
        // Without a byte order mark, Excel does not read UTF-8.
        lines.extend(["\u{feff}", csv::HEADING, "\n"]);
    }

    while !scan.is_done() && left.records > 0 && left.bytes > 0 && !left.time.is_zero() {
        for record in scan.step(left).await {
            lines.push_str(&record.text);
            lines.push('\n');
            left.records -= 1;
        }
        left.bytes = DOWNLOAD.bytes.saturating_sub(lines.len());
        left.time = deadline.since(clock.now());
    }

    let mut reasons = Vec::from_iter(scan.warning());
    if !scan.is_done() {
        reasons.push(
            "The download has reached its limit of records, bytes or time; milena consume has none."
                .to_owned(),
        );
    }
    if !reasons.is_empty() {
        let reasons = reasons.join(" ");
        let last_line = if is_csv {
            csv::cell(&format!("incomplete: {reasons}"))
        } else {
            json!({ "incomplete": reasons }).to_string()
        };
        lines.extend([last_line.as_str(), "\n"]);
    }

    let extension = if is_csv { "csv" } else { "jsonl" };
    let name = format!("{}.{extension}", call.topic_name()?);
    Ok(attachment(&name, lines.into()))
}

/// One record as JSON, or the bytes of its key or value.
pub async fn one(call: &Call<'_>) -> Result<Response> {
    let topic = call.topic_name()?;
    let (Some(partition), Some(offset)) = (call.number("partition")?, call.number("offset")?)
    else {
        return Err(Error::invalid("`partition` and `offset` are needed."));
    };
    let partition = TopicPartition {
        topic,
        partition: PartitionIndex(partition),
    };

    let _turn = call.context.scans.acquire().await;
    let (record, outcome) = read(call, &partition, Offset(offset)).await?;

    let (part, data) = match call.text("raw") {
        Some("key") => ("key", record.key),
        Some("value") => ("value", record.value),
        Some(_) => return Err(Error::invalid("`raw` must be key or value.")),
        None => {
            let mut decoder = Decoder::of(call)?;
            let decoded = decoder.decode(&partition, &record).await;
            let mut json = view::page_json(partition.partition, &decoded, outcome, Detail::PAGE);
            if let Some(letter) = Letter::of(&record) {
                let topic = letter.topic.as_ref().map(TopicName::as_str);
                json["letter"] = json!({ "topic": topic, "header_prefix": letter.header_prefix });
                json["letter"]["added_headers"] = json!(letter.added_headers);
                if let Some((partition, _)) = letter.position {
                    json["letter"]["partition"] = partition.get().into();
                }
            }
            if !decoder.warnings.is_empty() {
                json["warning"] = decoder.warnings.join(" ").into();
            }
            return Ok(response(
                StatusCode::OK,
                "application/json",
                json.to_string(),
            ));
        }
    };
    let data = data.ok_or_else(|| Error::not_found(format!("The {part} is null.")))?;
    Ok(attachment(
        &format!("{partition}-{offset}-{part}.bin"),
        data,
    ))
}

/// One record, if the user may read it.
pub async fn read(call: &Call<'_>, partition: &TopicPartition, offset: Offset) -> Result<Marked> {
    require_read(call, &partition.topic).await?;

    let missing = || Error::not_found(format!("{partition} has no record at offset {offset}."));
    let topic = call.describe_topic(&partition.topic).await?;
    if offset < Offset::ZERO || !topic.partitions.contains_key(&partition.partition) {
        return Err(missing());
    }

    let isolation = Isolation::ReadUncommitted;
    let first = match log_reader::fetch_marked(call.client(), partition, offset, isolation).await {
        Ok((records, _)) => records.into_iter().next(),
        Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => None,
        Err(error) => return Err(error.into()),
    };
    first
        .filter(|(record, _)| record.offset == offset)
        .ok_or_else(missing)
}

async fn require_read(call: &Call<'_>, topic: &TopicName) -> Result<()> {
    let needs = [Need::topic(Operation::Read, topic)];
    Ok(call.caller.require(&needs).await?)
}

/// The scan that the parameters describe.
async fn start(call: &Call<'_>, form: Form) -> Result<Scan> {
    let (direction, from) = match call.text("from") {
        None | Some("newest") => (Direction::Backward, Position::End),
        Some(text) => (Direction::Forward, Position::parse(text)?),
    };
    let cursor = Cursor::parse(call.text("cursor").unwrap_or_default())?;
    let text = |name| call.text(name).map(str::to_owned);
    let condition = call.text("where").map(Condition::parse).transpose();
    let filter = Filter {
        key: text("key"),
        whole_key: text("whole_key"),
        value: text("value"),
        header: text("header"),
        any: text("any"),
        condition: condition.map_err(Error::invalid)?,
    };

    let topic = call.topic_name()?;
    require_read(call, &topic).await?;
    let mut partitions = call.describe_topic(&topic).await?.partitions;
    if let Some(only) = call.number("partition")?.map(PartitionIndex) {
        partitions.retain(|partition, _| *partition == only);
        if partitions.is_empty() {
            return Err(Error::not_found(format!(
                "{topic} has no partition {only}."
            )));
        }
    }
    if partitions.len() > PARTITIONS_MAX {
        return Err(Error::invalid(format!(
            "{topic} has more than {PARTITIONS_MAX} partitions: choose one of them."
        )));
    }

    // A download in the form of the pages can be produced again, so it needs the bytes.
    let mut decoder = Decoder::of(call)?;
    decoder.parts.detects_internal = !matches!(form, Form::Page(Detail::ALL));

    let client = call.client().clone();
    let mut scan = Scan::new(client, direction, cursor, decoder, filter, form);
    let mut online = BTreeSet::new();
    for (partition, state) in partitions {
        if state.leader == NodeId::NONE {
            scan.leave_out(partition, "it has no leader");
        } else {
            let topic = topic.clone();
            online.insert(TopicPartition { topic, partition });
        }
    }

    for (partition, log) in from.locate(call.client(), &online).await? {
        match log {
            Ok(log) => scan.add(partition, log),
            Err(error) => scan.leave_out(partition.partition, &error.message),
        }
    }
    Ok(scan)
}

/// A download, which a browser never shows as a page. `name` has only the characters of topics.
fn attachment(name: &str, content: Bytes) -> Response {
    let disposition = HeaderValue::try_from(format!("attachment; filename=\"{name}\""));
    let disposition = disposition.unwrap_or(HeaderValue::from_static("attachment"));

    let mut response = response(StatusCode::OK, "application/octet-stream", content);
    let headers = response.headers_mut();
    headers.insert(CONTENT_DISPOSITION, disposition);
    response
}
