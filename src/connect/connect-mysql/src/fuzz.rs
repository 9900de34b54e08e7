//! The entries of the fuzz targets. No input may cause a panic.

use bytes::Bytes;

use crate::binlog::{Body, Charset, Charsets, Decoder, Event, RowFormat, TableMap};
use crate::connection::{Fields, Result};
use crate::definition::TableName;
use crate::sql::{Session, Statement, Tables, Usage};

/// Reads a file of the binary log.
pub fn read_log(file: &[u8]) {
    // An error is a right answer.
    let _ = LogReader::default().read(file);
}

/// Applies each line as a statement. The first byte chooses `sql_mode`.
pub fn read_statements(input: &[u8]) {
    let session = Session {
        sql_mode: u64::from_le_bytes([input.first().copied().unwrap_or(0); 8]),
        ..Session::default()
    };

    let mut tables = Tables::default();
    for line in String::from_utf8_lossy(input).lines() {
        apply(&mut tables, line, &session);
    }

    for table in tables.0.values().flatten() {
        assert!(
            table
                .key()
                .into_iter()
                .all(|position| table.columns[position].is_required)
        );
    }
}

fn apply(tables: &mut Tables, text: &str, session: &Session) {
    Usage::of_body(text, session);
    for change in Statement::parse(text, session).changes() {
        tables.apply(change);
    }
}

/// Stands in for the character sets of a server.
pub(crate) fn charsets_for(map: &TableMap<'_>) -> Result<Charsets> {
    let mut charsets = Charsets::default();
    for collation in map.collations()? {
        let charset = match collation {
            8 => Charset::listed("latin1", [(0xe9, 'é'), (0x80, '€')].into()),
            54 => Charset::Utf16 {
                is_big_endian: true,
            },
            60 => Charset::Utf32,
            63 => Charset::Binary,
            248 => Charset::listed("gb18030", [(0x61, 'a'), (0xd6d0, '中')].into()),
            _ => Charset::Utf8,
        };
        charsets.0.insert(collation, charset);
    }
    Ok(charsets)
}

#[derive(Default)]
struct LogReader {
    tables: Tables,
    format: Option<RowFormat>,
}

impl LogReader {
    fn read(&mut self, file: &[u8]) -> Result<()> {
        let mut decoder = Decoder::default();
        let mut rest = Fields(file);
        let _magic = rest.u32()?;
        loop {
            let mut header = rest;
            let _before_length = header.bytes(9)?;
            let length = header.u32()? as usize;

            // A fuzzer cannot guess checksums.
            let mut message = rest.bytes(length.saturating_sub(4))?.to_vec();
            let _checksum = rest.u32()?;
            message.extend(crc32fast::hash(&message).to_le_bytes());

            if let Some(event) = decoder.decode(Bytes::from(message))? {
                self.handle(event)?;
            }
            while let Some(event) = decoder.unpacked()? {
                self.handle(event)?;
            }
        }
    }

    fn handle(&mut self, event: Event) -> Result<()> {
        match (event.body, &self.format) {
            (Body::Statement(query), _) => apply(
                &mut self.tables,
                &Charset::Utf8.text(&query.text),
                &query.session,
            ),
            (Body::TableMap(bytes), _) => {
                let map = TableMap::parse(&bytes)?;
                let mut description = map.describe(&charsets_for(&map)?)?;
                if let Some(declaration) = self.tables.get(&TableName::new(map.database, map.name))
                    && description.fits(declaration)
                {
                    description.complete(declaration);
                }
                self.format = Some(description.format);
            }
            (Body::Rows(rows), Some(format)) => {
                let mut fields = Fields(&rows.data);
                while !fields.is_empty() {
                    format.read(&mut fields)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}
