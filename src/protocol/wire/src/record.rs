//! The frame of records in KRaft's metadata log and the log of tiered storage: frame version 1,
//! record type and record version as unsigned varints, then the record.

use bytes::Bytes;

use crate::error::DecodeProblem;
use crate::{DecodeError, Decoder, EncodeError, Encoder, Record};

const FRAME_VERSION: u32 = 1;

/// Encodes a framed record at `version`.
pub(crate) fn encode<R: Record>(record: &R, version: i16) -> Result<Bytes, EncodeError> {
    let mut e = Encoder::with_capacity(128);
    e.begin(R::NAME, R::VERSIONS, version)?;
    e.unsigned_varint(FRAME_VERSION);
    e.unsigned_varint(u32::from(R::TYPE.unsigned_abs()));
    e.unsigned_varint(u32::from(version.unsigned_abs()));
    record.encode(&mut e, version)?;
    e.into_bytes()
}

/// Decodes the record type and version. Returns them with a decoder for the record itself.
pub(crate) fn decode_header(frame: &Bytes) -> Result<(u32, i16, Decoder<'_>), DecodeError> {
    let mut d = Decoder::of_stored(frame);
    d.name("a framed record");
    let frame_version = d.unsigned_varint("frame version")?;
    if frame_version != FRAME_VERSION {
        return Err(d.error("frame version", DecodeProblem::FrameVersion(frame_version)));
    }

    let record_type = d.unsigned_varint("record type")?;
    let version = d.unsigned_varint("record version")?;
    let Ok(version) = i16::try_from(version) else {
        let problem = DecodeProblem::UnsupportedVersion(0..=i16::MAX);
        return Err(d.error("record version", problem));
    };
    Ok((record_type, version, d))
}

/// Decodes the record, which must be the last part of the frame.
pub(crate) fn decode_body<R: Record>(mut d: Decoder<'_>, version: i16) -> Result<R, DecodeError> {
    let record = R::decode(&mut d, version)?;
    d.finish()?;
    Ok(record)
}
