//! MySQL's packets on a socket.

use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use milena_runtime::Runtime;
use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};

use super::failure::{Failure, Result};
use super::tls;

/// The largest message, and so the largest row.
pub const MAX_MESSAGE_BYTES: usize = 256 << 20;
/// A packet of this length says that the message goes on in the next one.
const FULL_PACKET_BYTES: usize = 0xff_ffff;
/// The length and the sequence number of a packet.
const HEADER_BYTES: usize = 4;
const READ_BYTES: usize = 128 << 10;

// The first byte of a message.
pub const OK: u8 = 0;
pub const END: u8 = 0xfe;
const ERROR: u8 = 0xff;

pub fn unreachable(address: &str, reason: impl std::fmt::Display) -> Failure {
    Failure::Unreachable(format!("MySQL at {address} is unavailable: {reason}"))
}

/// Joins packets into messages, and splits messages into packets. Pure.
#[derive(Default)]
pub struct Codec {
    pub input: BytesMut,
    /// The full packets of a message whose end has not come yet.
    unfinished: BytesMut,
    /// The number of the next packet in either direction.
    pub sequence: u8,
}

impl Codec {
    /// Takes the first message out of `input`, if it is complete.
    pub fn cut(&mut self) -> Result<Option<Bytes>> {
        while let Some(&[low, middle, high, sequence]) = self.input.first_chunk() {
            let length = u32::from_le_bytes([low, middle, high, 0]) as usize;
            if self.unfinished.len() + length > MAX_MESSAGE_BYTES {
                let limit = MAX_MESSAGE_BYTES >> 20;
                return Err(Failure::Unusable(format!(
                    "MySQL sent a row or an event of more than {limit} MiB"
                )));
            }
            if self.input.len() < HEADER_BYTES + length {
                break;
            }

            self.sequence = sequence.wrapping_add(1);
            self.input.advance(HEADER_BYTES);
            self.unfinished.unsplit(self.input.split_to(length));
            if length < FULL_PACKET_BYTES {
                return Ok(Some(std::mem::take(&mut self.unfinished).freeze()));
            }
        }

        Ok(None)
    }

    pub fn encode(&mut self, mut message: &[u8]) -> Vec<u8> {
        let mut output = Vec::with_capacity(message.len() + HEADER_BYTES);
        loop {
            let (packet, rest) = message.split_at(message.len().min(FULL_PACKET_BYTES));
            output.extend_from_slice(&packet.len().to_le_bytes()[..3]);
            output.push(self.sequence);
            output.extend_from_slice(packet);
            self.sequence = self.sequence.wrapping_add(1);

            if packet.len() < FULL_PACKET_BYTES {
                return output;
            }
            message = rest;
        }
    }
}

pub struct Packets {
    pub runtime: Runtime,
    pub socket: milena_runtime::Connection,
    pub address: String,
    /// How long the server may be silent.
    pub timeout: Duration,
    pub codec: Codec,
}

impl Packets {
    /// Sends the first message of a conversation.
    pub async fn command(&mut self, message: &[u8]) -> Result<()> {
        self.codec.sequence = 0;
        self.send(message).await
    }

    pub async fn send(&mut self, message: &[u8]) -> Result<()> {
        let output = self.codec.encode(message);
        let socket = &mut self.socket.write;
        let writing = async {
            socket.write_all(&output).await?;
            socket.flush().await
        };

        let error = match self.runtime.timeout(self.timeout, writing).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error,
            Err(_) => return Err(self.silence()),
        };

        // The server says why before it closes the connection, for example that the message is
        // larger than its max_allowed_packet.
        match self.next().await {
            Err(refusal @ Failure::Refused { .. }) => Err(refusal),
            _ => Err(self.broken(error)),
        }
    }

    /// The next message that is already read. An error packet becomes a `Failure::Refused`.
    pub fn buffered(&mut self) -> Result<Option<Bytes>> {
        match self.codec.cut()? {
            Some(message) if message.first() == Some(&ERROR) => Err(Failure::from_packet(&message)),
            other => Ok(other),
        }
    }

    /// Reads once. Returns whether anything came within `wait`.
    pub async fn fill(&mut self, wait: Duration) -> Result<bool> {
        let input = &mut self.codec.input;
        if input.capacity() - input.len() < READ_BYTES / 2 {
            input.reserve(READ_BYTES);
        }

        let reading = self.socket.read.read_buf(input);
        match self.runtime.timeout(wait, reading).await {
            Ok(Ok(0)) => Err(unreachable(&self.address, "it closed the connection")),
            Ok(Ok(_)) => Ok(true),
            Ok(Err(error)) => Err(self.broken(error)),
            Err(_) => Ok(false),
        }
    }

    pub async fn next(&mut self) -> Result<Bytes> {
        loop {
            if let Some(message) = self.buffered()? {
                return Ok(message);
            }
            if !self.fill(self.timeout).await? {
                return Err(self.silence());
            }
        }
    }

    pub fn silence(&self) -> Failure {
        unreachable(&self.address, "it does not answer")
    }

    fn broken(&self, error: std::io::Error) -> Failure {
        // With TLS 1.3, that is how the server refuses our certificate.
        if error.kind() == std::io::ErrorKind::PermissionDenied {
            return tls::unusable(error);
        }
        unreachable(&self.address, error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_around_the_size_of_a_packet_comes_back_whole() {
        for length in [0, 1, FULL_PACKET_BYTES, FULL_PACKET_BYTES + 1] {
            let message = vec![7; length];
            let mut codec = Codec::default();
            let output = codec.encode(&message);
            let (last, early) = output.split_last().unwrap();

            codec.input.extend_from_slice(early);
            assert!(codec.cut().unwrap().is_none());

            codec.input.extend_from_slice(&[*last]);
            assert!(codec.cut().unwrap().unwrap() == message);
            assert!(codec.input.is_empty());
        }
    }
}
