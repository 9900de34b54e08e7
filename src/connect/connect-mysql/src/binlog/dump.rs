//! A connection on which the server sends its binary log.

use std::time::Duration;

use milena_runtime::Runtime;
use mysql_common::constants::Command;

use super::event::{Body, Decoder, Event, LogFile};
use crate::connection::{Connection, Failure, Login, Packets, Result};

/// The server sends a heartbeat after this time without events.
const HEARTBEAT: Duration = Duration::from_secs(5);
const MAX_SILENCE: Duration = Duration::from_secs(60);

/// The first byte of a message that holds an event.
const EVENT: u8 = 0;
/// The flag with which the server ends the dump at the end of its log.
const NON_BLOCKING: u16 = 1;
const CANNOT_READ_LOG: u16 = 1236;

/// Who asks for the log.
#[derive(Clone, Copy)]
pub enum Reader {
    /// The server ends any earlier dump to a replica with this id.
    Replica(u32),
    /// Somebody who only looks at the log, and disturbs no replica.
    Visitor,
}

pub struct Dump {
    packets: Packets,
    decoder: Decoder,
    silence: Duration,
    /// Whether the server has ended the dump without an error.
    has_ended: bool,
}

impl Dump {
    /// Starts at a position in the file of this name. Returns which file the server has there.
    pub async fn open(
        runtime: &Runtime,
        login: &Login,
        reader: Reader,
        file: &str,
        position: u32,
    ) -> Result<(Dump, LogFile)> {
        let mut connection = Connection::open(runtime, login).await?;

        // A checksum setting tells the server that we understand checksums, and NONE leaves it off
        // the first event, which comes before the description of the format. The long timeout lets
        // the server wait while Kafka is away.
        let nanos = HEARTBEAT.as_nanos();
        let settings = format!(
            "SET @source_binlog_checksum = 'NONE', @master_binlog_checksum = 'NONE', \
             @source_heartbeat_period = {nanos}, @master_heartbeat_period = {nanos}, \
             net_write_timeout = 3600"
        );
        connection.execute(&settings).await?;

        let (flags, server_id) = match reader {
            Reader::Replica(id) => (0, id),
            Reader::Visitor => (NON_BLOCKING, 0),
        };
        let mut request = Vec::new();
        request.extend(position.to_le_bytes());
        request.extend(flags.to_le_bytes());
        request.extend(server_id.to_le_bytes());
        request.extend(file.as_bytes());
        connection
            .command(Command::COM_BINLOG_DUMP, &request)
            .await?;

        let mut dump = Dump {
            packets: connection.packets,
            decoder: Decoder::default(),
            silence: Duration::ZERO,
            has_ended: false,
        };
        match dump.next().await?.map(|event| event.body) {
            Some(Body::File(file)) => Ok((dump, file)),
            Some(_) => Err(Failure::malformed()),
            None => Err(ended()),
        }
    }

    /// Waits for the next event. A visitor gets `None` at the end of the log.
    pub async fn next(&mut self) -> Result<Option<Event>> {
        loop {
            let event = self.buffered()?;
            if event.is_some() || self.has_ended {
                return Ok(event);
            }
            self.fill(HEARTBEAT).await?;
        }
    }

    /// The next event that is already read.
    pub fn buffered(&mut self) -> Result<Option<Event>> {
        loop {
            if let Some(event) = self.decoder.unpacked()? {
                return Ok(Some(event));
            }
            let Some(message) = self.packets.buffered().map_err(reworded)? else {
                return Ok(None);
            };
            if message.first() != Some(&EVENT) {
                self.has_ended = true;
                return Ok(None);
            }

            if let Some(event) = self.decoder.decode(message.slice(1..))? {
                return Ok(Some(event));
            }
        }
    }

    /// Reads once. Returns whether anything came within `wait`.
    pub async fn fill(&mut self, wait: Duration) -> Result<bool> {
        if self.has_ended {
            return Err(ended());
        }
        if self.packets.fill(wait).await? {
            self.silence = Duration::ZERO;
            return Ok(true);
        }

        self.silence += wait;
        if self.silence > MAX_SILENCE {
            return Err(self.packets.silence());
        }
        Ok(false)
    }
}

fn ended() -> Failure {
    Failure::Unreachable("MySQL has stopped sending its binary log".to_owned())
}

/// A former task that connects late pushes the current one out. The server reports that with the
/// same number as a log that is lost, but the current task must try again.
fn reworded(failure: Failure) -> Failure {
    match failure {
        Failure::Refused {
            code: CANNOT_READ_LOG,
            message,
            ..
        } if message.contains("same server_uuid") => {
            let text =
                "Another reader of the binary log has connected with the same database.server.id";
            Failure::Unreachable(text.to_owned())
        }
        other => other,
    }
}
