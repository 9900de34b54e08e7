//! The messages of logical replication, with version 1 of the output plugin pgoutput. Pure.

use crate::frame::{Failure, Fields, Result};

/// A position in the write-ahead log. Debezium's offsets and events hold it as a signed number.
pub type Lsn = i64;

/// Microseconds from 1970 to 2000, from which Postgres counts.
const POSTGRES_EPOCH: i64 = 946_684_800_000_000;

/// From the form `16/B374D848`.
pub fn parse_lsn(text: &str) -> Option<Lsn> {
    let (high, low) = text.split_once('/')?;
    let high = u32::from_str_radix(high, 16).ok()?;
    let low = u32::from_str_radix(low, 16).ok()?;
    Some(i64::from(high) << 32 | i64::from(low))
}

pub fn format_lsn(lsn: Lsn) -> String {
    format!("{:X}/{:X}", lsn >> 32, lsn as u32)
}

/// The value of a column in a row.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Cell<'a> {
    Null,
    /// A large value that an update has not changed. The server does not send it.
    Unchanged,
    Text(&'a str),
}

#[derive(Clone, PartialEq, Debug)]
pub struct Tuple<'a> {
    pub cells: Vec<Cell<'a>>,
    /// False if it holds only the replica identity, and nulls for the other columns.
    pub is_whole: bool,
}

/// A table as it was at the time of the changes that follow.
#[derive(Clone, PartialEq, Debug)]
pub struct Relation {
    pub oid: u32,
    pub schema: String,
    pub name: String,
    /// `d` for the primary key, `i` for an index, `f` for all columns, `n` for none.
    pub identity: u8,
    pub columns: Vec<RelationColumn>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct RelationColumn {
    pub is_identity: bool,
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Message<'a> {
    /// `commit` is where the record of the commit starts, and `micros` its time since 1970.
    Begin {
        commit: Lsn,
        micros: i64,
        xid: u32,
    },
    Commit {
        end: Lsn,
    },
    Origin {
        lsn: Lsn,
        name: &'a str,
    },
    Relation(Relation),
    Type,
    /// An insert has only `new`, a delete only `old`.
    Row {
        oid: u32,
        operation: Operation,
        old: Option<Tuple<'a>>,
        new: Option<Tuple<'a>>,
    },
    Truncate(Vec<u32>),
    /// From `pg_logical_emit_message`.
    Emitted {
        prefix: &'a str,
        content: &'a [u8],
    },
    /// The server has sent all transactions that were committed before the position of this
    /// message.
    Keepalive {
        wants_reply: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Operation {
    Insert,
    Update,
    Delete,
}

/// The position and the message in the body of a CopyData.
pub fn parse(body: &[u8]) -> Result<(Lsn, Message<'_>)> {
    let mut fields = Fields(body);
    let tag = fields.u8()?;
    let lsn = fields.i64()?;

    let message = match tag {
        b'k' => {
            let _sent_at = fields.i64()?;
            Message::Keepalive {
                wants_reply: fields.u8()? != 0,
            }
        }
        b'w' => {
            let _log_end = fields.i64()?;
            let _sent_at = fields.i64()?;
            message(&mut fields)?
        }
        _ => return Err(Failure::malformed()),
    };
    Ok((lsn, message))
}

fn message<'a>(fields: &mut Fields<'a>) -> Result<Message<'a>> {
    Ok(match fields.u8()? {
        b'B' => Message::Begin {
            commit: fields.i64()?,
            micros: fields.i64()?.saturating_add(POSTGRES_EPOCH),
            xid: fields.u32()?,
        },
        b'C' => {
            let _flags = fields.u8()?;
            let _commit = fields.i64()?;
            Message::Commit { end: fields.i64()? }
        }
        b'O' => Message::Origin {
            lsn: fields.i64()?,
            name: fields.name()?,
        },
        b'R' => Message::Relation(relation(fields)?),
        b'Y' => Message::Type,
        b'I' => Message::Row {
            oid: fields.u32()?,
            operation: Operation::Insert,
            old: None,
            new: Some(tuple(fields)?),
        },
        b'U' => {
            let oid = fields.u32()?;
            let old = if fields.0.starts_with(b"N") {
                None
            } else {
                Some(tuple(fields)?)
            };
            Message::Row {
                oid,
                operation: Operation::Update,
                old,
                new: Some(tuple(fields)?),
            }
        }
        b'D' => Message::Row {
            oid: fields.u32()?,
            operation: Operation::Delete,
            old: Some(tuple(fields)?),
            new: None,
        },
        b'T' => {
            let count = fields.u32()?;
            let _options = fields.u8()?;
            Message::Truncate((0..count).map(|_| fields.u32()).collect::<Result<_>>()?)
        }
        b'M' => {
            let _flags = fields.u8()?;
            let _lsn = fields.i64()?;
            let prefix = fields.name()?;
            let length = fields.u32()?;
            Message::Emitted {
                prefix,
                content: fields.bytes(length as usize)?,
            }
        }
        _ => return Err(Failure::malformed()),
    })
}

fn relation(fields: &mut Fields) -> Result<Relation> {
    let oid = fields.u32()?;
    let schema = fields.name()?;
    let name = fields.name()?;
    let identity = fields.u8()?;
    let count = fields.u16()?;

    let mut columns = Vec::new();
    for _ in 0..count {
        columns.push(RelationColumn {
            is_identity: fields.u8()? & 1 == 1,
            name: fields.name()?.to_owned(),
            type_oid: fields.u32()?,
            modifier: fields.u32()?.cast_signed(),
        });
    }

    Ok(Relation {
        oid,
        schema: schema.to_owned(),
        name: name.to_owned(),
        identity,
        columns,
    })
}

fn tuple<'a>(fields: &mut Fields<'a>) -> Result<Tuple<'a>> {
    let is_whole = fields.u8()? != b'K';
    let count = fields.u16()?;
    let mut cells = Vec::with_capacity(usize::from(count).min(fields.0.len()));
    for _ in 0..count {
        cells.push(match fields.u8()? {
            b'n' => Cell::Null,
            b'u' => Cell::Unchanged,
            b't' => {
                let length = fields.u32()?;
                Cell::Text(fields.text(length)?)
            }
            _ => return Err(Failure::malformed()),
        });
    }

    Ok(Tuple { cells, is_whole })
}

/// A CopyData with a status update. The server may forget everything before `confirmed`.
pub fn status_update(received: Lsn, confirmed: Lsn, now_micros: i64, wants_reply: bool) -> Vec<u8> {
    const LENGTH: u32 = 38;

    let mut message = vec![b'd'];
    message.extend(LENGTH.to_be_bytes());
    message.push(b'r');
    message.extend(received.to_be_bytes());
    message.extend(confirmed.to_be_bytes()); // flushed
    message.extend(confirmed.to_be_bytes()); // applied
    message.extend(now_micros.saturating_sub(POSTGRES_EPOCH).to_be_bytes());
    message.push(u8::from(wants_reply));
    message
}
