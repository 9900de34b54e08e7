//! The events of the binary log. Pure.

use std::io::{Cursor, Read};

use bytes::Bytes;
use mysql_common::binlog::BinlogCtx;
use mysql_common::binlog::consts::{BinlogVersion, EventFlags};
use mysql_common::binlog::events::{FormatDescriptionEvent, GtidEvent};
use mysql_common::io::ParseBuf;
use mysql_common::proto::MyDeserialize;

use milena_connect_changes::tables::value::to_hex;

use super::query::Query;
use super::table_map::has_bit;
use crate::connection::{Failure, Fields, MAX_MESSAGE_BYTES, Result};

const HEADER_BYTES: usize = 19;
const CHECKSUM_BYTES: usize = 4;
const CHECKSUM_CRC32: u8 = 1;
/// What the event of a `LOAD DATA` has about its file.
const LOAD_FIELDS_BYTES: usize = 13;

// The types of events.
const QUERY: u8 = 2;
const STOP: u8 = 3;
const ROTATE: u8 = 4;
const INTVAR: u8 = 5;
const APPEND_BLOCK: u8 = 9;
const DELETE_FILE: u8 = 11;
const RAND: u8 = 13;
const USER_VAR: u8 = 14;
const FORMAT_DESCRIPTION: u8 = 15;
const XID: u8 = 16;
const BEGIN_LOAD_QUERY: u8 = 17;
const EXECUTE_LOAD_QUERY: u8 = 18;
const TABLE_MAP: u8 = 19;
const INCIDENT: u8 = 26;
const HEARTBEAT: u8 = 27;
const ROWS_QUERY: u8 = 29;
const WRITE_ROWS: u8 = 30;
const UPDATE_ROWS: u8 = 31;
const DELETE_ROWS: u8 = 32;
const GTID: u8 = 33;
const ANONYMOUS_GTID: u8 = 34;
const PREVIOUS_GTIDS: u8 = 35;
const TRANSACTION_CONTEXT: u8 = 36;
const VIEW_CHANGE: u8 = 37;
const XA_PREPARE: u8 = 38;
const PARTIAL_UPDATE_ROWS: u8 = 39;
const TRANSACTION_PAYLOAD: u8 = 40;
const HEARTBEAT_V2: u8 = 41;
const TAGGED_GTID: u8 = 42;

// The fields before a compressed transaction.
const PAYLOAD_FIELDS_END: u64 = 0;
const PAYLOAD_COMPRESSION: u64 = 2;
const ZSTD: u64 = 0;

pub struct Event {
    /// When its statement began, since 1970.
    pub seconds: u32,
    /// Of the server on which the change was made.
    pub server_id: u32,
    /// Where it stands in its file. The numbers start again at 4 GiB.
    pub start: u32,
    pub end: u32,
    pub body: Body,
}

/// A file of the log. A server that was restored or reset uses the same names again.
#[derive(Clone, PartialEq, Debug)]
pub struct LogFile {
    pub name: String,
    /// In seconds since 1970.
    pub created: u32,
}

pub enum Body {
    /// The next events are in this file.
    File(LogFile),
    /// A transaction or a schema change follows. `micros` is the time of its commit.
    Start {
        gtid: Option<String>,
        micros: i64,
    },
    Statement(Query),
    /// The statement that has caused the next rows.
    Cause(String),
    TableMap(Bytes),
    Rows(Rows),
    Commit,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Operation {
    Insert,
    Update,
    /// An update that may have differences instead of JSON documents.
    PartialUpdate,
    Delete,
}

pub struct Rows {
    pub table: u64,
    pub operation: Operation,
    pub columns: usize,
    pub has_all_columns: bool,
    /// One row after another. An update has two for each change.
    pub data: Bytes,
}

struct Header {
    seconds: u32,
    kind: u8,
    server_id: u32,
    length: u32,
    end: u32,
    flags: EventFlags,
}

impl Header {
    fn parse(event: &[u8]) -> Result<Header> {
        let mut fields = Fields(event);
        Ok(Header {
            seconds: fields.u32()?,
            kind: fields.u8()?,
            server_id: fields.u32()?,
            length: fields.u32()?,
            end: fields.u32()?,
            flags: EventFlags::from_bits_truncate(fields.u16()?),
        })
    }

    fn event(&self, body: Body) -> Event {
        Event {
            seconds: self.seconds,
            server_id: self.server_id,
            start: self.end.wrapping_sub(self.length),
            end: self.end,
            body,
        }
    }
}

/// A compressed transaction. It is unpacked one event at a time, since it may be of any size.
struct Payload {
    header: Header,
    events: Box<dyn Read + Send>,
}

/// Decodes the events of one connection in their order.
#[derive(Default)]
pub struct Decoder {
    /// The name from the last Rotate event.
    file: String,
    /// Whether the events of the current file end in a checksum.
    has_checksums: bool,
    payload: Option<Payload>,
}

impl Decoder {
    /// `None` for an event that says nothing about changes. Call `unpacked` until it has no more
    /// events before the next call.
    pub fn decode(&mut self, mut bytes: Bytes) -> Result<Option<Event>> {
        let header = Header::parse(&bytes)?;
        match header.kind {
            HEARTBEAT | HEARTBEAT_V2 => return Ok(None),
            FORMAT_DESCRIPTION => {
                self.has_checksums = bytes[bytes.len() - CHECKSUM_BYTES - 1] == CHECKSUM_CRC32;
                let file = LogFile {
                    name: self.file.clone(),
                    created: header.seconds,
                };
                return Ok(Some(header.event(Body::File(file))));
            }
            _ => {}
        }

        if self.has_checksums {
            let checksum = bytes.split_off(bytes.len() - CHECKSUM_BYTES);
            if bytes.len() < HEADER_BYTES || checksum[..] != crc32fast::hash(&bytes).to_le_bytes() {
                return Err(self.unusable(&header, "has a wrong checksum"));
            }
        }

        let body = bytes.slice(HEADER_BYTES..);
        match header.kind {
            ROTATE => {
                let name = body
                    .get(size_of::<u64>()..)
                    .ok_or_else(Failure::malformed)?;
                self.file = String::from_utf8_lossy(name).into_owned();
                Ok(None)
            }
            TRANSACTION_PAYLOAD => {
                let events = unpack(&body)?;
                self.payload = Some(Payload { header, events });
                Ok(None)
            }
            _ => Ok(self.body(&header, body)?.map(|body| header.event(body))),
        }
    }

    /// The next event of a compressed transaction. It has the position of the whole.
    pub fn unpacked(&mut self) -> Result<Option<Event>> {
        while let Some(mut payload) = self.payload.take() {
            let start = read_up_to(&mut payload.events, HEADER_BYTES)?;
            if start.is_empty() {
                break;
            }

            let header = Header::parse(&start)?;
            let length = (header.length as usize).saturating_sub(HEADER_BYTES);
            let bytes = read_up_to(&mut payload.events, length.min(MAX_MESSAGE_BYTES))?;
            if bytes.len() < length {
                let reason = "holds an event that is cut off or too large";
                return Err(self.unusable(&payload.header, reason));
            }

            let body = self.body(&header, bytes.into())?;
            let event = body.map(|body| payload.header.event(body));
            self.payload = Some(payload);
            if event.is_some() {
                return Ok(event);
            }
        }

        Ok(None)
    }

    fn body(&self, header: &Header, body: Bytes) -> Result<Option<Body>> {
        Ok(Some(match header.kind {
            GTID | ANONYMOUS_GTID | TAGGED_GTID => start(header.kind, &body)?,
            QUERY => {
                let mut query = Query::parse(&body, 0)?;
                query.session.may_use_temporary_table = header
                    .flags
                    .contains(EventFlags::LOG_EVENT_THREAD_SPECIFIC_F);
                Body::Statement(query)
            }
            EXECUTE_LOAD_QUERY => Body::Statement(Query::parse(&body, LOAD_FIELDS_BYTES)?),
            BEGIN_LOAD_QUERY | APPEND_BLOCK | DELETE_FILE => return Ok(None),
            ROWS_QUERY => {
                // The length in the first byte is wrong for a long statement.
                let text = body.get(1..).unwrap_or_default();
                Body::Cause(String::from_utf8_lossy(text).into_owned())
            }
            TABLE_MAP => Body::TableMap(body),
            WRITE_ROWS => rows(Operation::Insert, &body)?,
            UPDATE_ROWS => rows(Operation::Update, &body)?,
            PARTIAL_UPDATE_ROWS => rows(Operation::PartialUpdate, &body)?,
            DELETE_ROWS => rows(Operation::Delete, &body)?,
            XID | XA_PREPARE => Body::Commit,
            INCIDENT => return Err(self.unusable(header, "says that the log lacks changes")),
            STOP | INTVAR | RAND | USER_VAR => return Ok(None),
            PREVIOUS_GTIDS | TRANSACTION_CONTEXT | VIEW_CHANGE => return Ok(None),
            _ if header.flags.contains(EventFlags::LOG_EVENT_IGNORABLE_F) => return Ok(None),
            other => {
                let reason = format!("has the type {other}, which is not supported");
                return Err(self.unusable(header, &reason));
            }
        }))
    }

    fn unusable(&self, header: &Header, reason: &str) -> Failure {
        Failure::Unusable(format!(
            "The event that ends at {} in the binary log {} {reason}",
            header.end, self.file
        ))
    }
}

fn start(kind: u8, body: &[u8]) -> Result<Body> {
    let format = FormatDescriptionEvent::new(BinlogVersion::Version4);
    let context = BinlogCtx::new(HEADER_BYTES + body.len(), &format, kind);
    let event =
        GtidEvent::deserialize(context, &mut ParseBuf(body)).map_err(|_| Failure::malformed())?;

    let gtid = (kind != ANONYMOUS_GTID).then(|| {
        let mut text: String = to_hex(&event.sid()).collect();
        for position in [20, 16, 12, 8] {
            text.insert(position, '-');
        }
        match event.tag() {
            Some(tag) => format!("{text}:{}:{}", tag.as_str(), event.gno()),
            None => format!("{text}:{}", event.gno()),
        }
    });

    let micros = match event.original_commit_timestamp() {
        0 => event.immediate_commit_timestamp(),
        original => original,
    };
    Ok(Body::Start {
        gtid,
        micros: micros.try_into().map_err(|_| Failure::malformed())?,
    })
}

fn rows(operation: Operation, body: &Bytes) -> Result<Body> {
    let mut fields = Fields(body);
    let table = fields.unsigned(6)?;
    let _flags = fields.u16()?;
    // This length counts its own two bytes.
    let extra_length = fields.u16()?.saturating_sub(2);
    let _extra = fields.bytes(extra_length.into())?;
    let columns = fields.packed()? as usize;

    // Each image of a row has a map of the columns that it has.
    let images = match operation {
        Operation::Insert | Operation::Delete => 1,
        Operation::Update | Operation::PartialUpdate => 2,
    };
    let mut has_all_columns = true;
    for _ in 0..images {
        let present = fields.bytes(columns.div_ceil(8))?;
        has_all_columns &= (0..columns).all(|index| has_bit(present, index));
    }

    Ok(Body::Rows(Rows {
        table,
        operation,
        columns,
        has_all_columns,
        data: body.slice_ref(fields.0),
    }))
}

fn unpack(body: &Bytes) -> Result<Box<dyn Read + Send>> {
    let mut fields = Fields(body);
    let mut is_compressed = false;
    loop {
        let field = fields.packed()?;
        if field == PAYLOAD_FIELDS_END {
            break;
        }

        let mut value = Fields(fields.packed_bytes()?);
        if field == PAYLOAD_COMPRESSION {
            is_compressed = value.packed()? == ZSTD;
        }
    }

    let data = Cursor::new(body.slice_ref(fields.0));
    if !is_compressed {
        return Ok(Box::new(data));
    }
    let decoder = zstd::Decoder::with_buffer(data).map_err(|_| Failure::malformed())?;
    Ok(Box::new(decoder))
}

fn read_up_to(events: &mut dyn Read, count: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = events.take(count as u64).read_to_end(&mut bytes);
    read.map_err(|_| Failure::malformed())?;
    Ok(bytes)
}
