//! What Debezium leaves behind: its offset, and the topic with its history of schemas.

use std::collections::BTreeSet;

use milena_connect_api::{Result, Topics};
use milena_runtime::Runtime;
use serde::Deserialize;

use super::position::{FILE_START, Loss, Point, Position};
use super::server::Server;
use super::settings::Settings;
use crate::binlog::{Body, Dump, Reader};
use crate::sql::{Session, Statement, Tables};

/// Checks that an offset which does not name its server fits this log, and moves it to the first
/// event of its transaction. Debezium stores the position of the `BEGIN`, which comes after the GTID.
pub async fn align(
    runtime: &Runtime,
    server: &mut Server,
    settings: &Settings,
    position: &mut Position,
    gtids: Option<&str>,
) -> Result<Option<Loss>> {
    let (mut dump, _) = Dump::open(
        runtime,
        &settings.login,
        Reader::Visitor,
        &position.file,
        FILE_START,
    )
    .await?;

    // Debezium adds the GTID of a schema change to its offset only later, so commits alone count.
    let mut current = None;
    let mut last_skipped = None;
    while let Some(event) = dump.next().await?
        && event.start < position.pos
    {
        match event.body {
            Body::File(_) => break,
            _ if event.end > position.pos => return Ok(Some(Loss::OtherServer)),
            Body::Start { .. } if event.end == position.pos => position.pos = event.start,
            Body::Start { gtid, .. } => current = gtid,
            Body::Commit => last_skipped = current.take(),
            _ => {}
        }
    }

    // A replica has the same GTIDs at other positions. What we skip, Debezium must have read.
    if let (Some(skipped), Some(read)) = (last_skipped, gtids)
        && !server.is_subset(&skipped, read).await?
    {
        return Ok(Some(Loss::OtherServer));
    }
    Ok(None)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct HistoryRecord {
    source: HistorySource,
    position: serde_json::Value,
    database_name: Option<String>,
    ddl: String,
}

#[derive(Deserialize)]
struct HistorySource {
    server: String,
}

/// The tables at `point`, in a log that reaches to `end`. `None` if there is no history.
pub async fn history(
    topics: &dyn Topics,
    folds_names: bool,
    settings: &Settings,
    point: &Point,
    end: &Point,
) -> Result<Option<Tables>> {
    let Some(topic) = &settings.history_topic else {
        return Ok(None);
    };

    let mut tables = Tables::default();
    let mut applied = BTreeSet::new();
    let mut replay = |value: &[u8]| {
        let Ok(record) = serde_json::from_slice::<HistoryRecord>(value) else {
            return;
        };
        let Ok(position) = Position::from_offset(&record.position) else {
            return;
        };

        // Debezium writes its history before its offset. A position beyond the end is that of an
        // earlier server.
        let recorded = position.point();
        let is_later = *point < recorded && recorded <= *end;
        if is_later || record.source.server != settings.capture.naming.prefix {
            return;
        }

        // It writes a statement once for each of its tables, and again after a crash. A snapshot
        // starts by dropping all tables, so it may be repeated.
        let is_snapshot = record.position.get("snapshot").is_some();
        if !is_snapshot && !applied.insert((recorded, crc32fast::hash(record.ddl.as_bytes()))) {
            return;
        }

        let session = Session {
            database: record.database_name.unwrap_or_default(),
            folds_names,
            is_generated: is_snapshot,
            ..Session::default()
        };
        for change in Statement::parse(&record.ddl, &session).changes() {
            tables.apply(change);
        }
    };
    topics.read(topic, &mut replay).await?;

    Ok(Some(tables).filter(|tables| !tables.0.is_empty()))
}
