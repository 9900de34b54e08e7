//! Frames of the protocol: a length of four bytes, a header and a body. This file decides which
//! header version belongs to which request.
//!
//! Requests have header version 1, or 2 if the API version is flexible; responses have 0 or 1. The
//! response to ApiVersions always has header version 0, because its reader may not know the version
//! yet (KIP-511).

use bytes::Bytes;

use crate::messages::request_header::RequestHeader as HeaderMessage;
use crate::messages::response_header::ResponseHeader;
use crate::{ApiKey, DecodeError, Decoder, EncodeError, Encoder, Message, Piece, Request, Str};

/// The size of the length before header and body.
pub const LENGTH_BYTES: usize = 4;

/// The header of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestHeader {
    /// The API key, which may be unknown.
    pub api_key: i16,
    /// The API version, which may be unknown.
    pub api_version: i16,
    /// The correlation id, which the response must repeat.
    pub correlation_id: i32,
    /// The client id.
    pub client_id: Option<Str>,
}

/// Decodes the header of a request and leaves the body in `frame`, which must not contain the frame
/// length.
///
/// API key, version and correlation id are decoded for every frame of at least eight bytes. If the
/// key is unknown, so is the format of the rest, and nothing more is read. If only the version is
/// unknown, the client id is decoded if possible, and the caller rejects the version.
pub fn decode_request_header(frame: &mut Bytes) -> Result<RequestHeader, DecodeError> {
    let mut d = Decoder::new(frame);
    let mut header = RequestHeader {
        api_key: d.int16("RequestHeader.RequestApiKey")?,
        api_version: d.int16("RequestHeader.RequestApiVersion")?,
        correlation_id: d.int32("RequestHeader.CorrelationId")?,
        client_id: None,
    };
    let Some(key) = ApiKey::from_wire(header.api_key) else {
        *frame = d.rest();
        return Ok(header);
    };

    // The key and the version tell the format of the header, so it is now read again from its
    // start.
    let mut whole = Decoder::new(frame);
    match HeaderMessage::decode(&mut whole, key.request_header_version(header.api_version)) {
        Ok(message) => {
            header.client_id = message.client_id;
            *frame = whole.rest();
            Ok(header)
        }
        Err(_) if !key.versions_known().contains(&header.api_version) => {
            *frame = d.rest();
            Ok(header)
        }
        Err(error) => Err(error),
    }
}

/// Encodes a complete request frame, including its length.
pub fn encode_request<R: Request>(
    correlation_id: i32,
    client_id: Option<&str>,
    version: i16,
    request: &R,
) -> Result<Vec<Piece>, EncodeError> {
    let header = HeaderMessage {
        request_api_key: R::KEY.code(),
        request_api_version: version,
        correlation_id,
        client_id: client_id.map(Str::copy_from),
        ..HeaderMessage::default()
    };

    let mut e = Encoder::for_frame();
    header.encode(&mut e, R::KEY.request_header_version(version))?;
    request.encode(&mut e, version)?;
    e.into_frame()
}

/// Encodes a complete response frame for a request of `key` at `version`, including its length.
pub fn encode_response<M: Message>(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    response: &M,
) -> Result<Vec<Piece>, EncodeError> {
    let (pieces, _) = encode_response_with_errors(key, version, correlation_id, response)?;
    Ok(pieces)
}

/// Like [`encode_response`]. Also returns the error codes of the response and of its parts, such as
/// partitions, without `NONE`.
pub fn encode_response_with_errors<M: Message>(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    response: &M,
) -> Result<(Vec<Piece>, Vec<i16>), EncodeError> {
    encode_response_frame(key, version, correlation_id, &|e| {
        response.encode(e, version)
    })
}

/// The part that is the same for all responses, so that it is compiled only once.
fn encode_response_frame(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    encode_body: &dyn Fn(&mut Encoder) -> Result<(), EncodeError>,
) -> Result<(Vec<Piece>, Vec<i16>), EncodeError> {
    let header = ResponseHeader {
        correlation_id,
        ..ResponseHeader::default()
    };
    let mut e = Encoder::for_frame();
    header.encode(&mut e, key.response_header_version(version))?;
    encode_body(&mut e)?;

    let errors = e.take_errors();
    Ok((e.into_frame()?, errors))
}

/// Decodes the header of a response, leaves the body in `frame`, which must not contain the frame
/// length, and returns the correlation id.
pub fn decode_response_header(
    frame: &mut Bytes,
    key: ApiKey,
    version: i16,
) -> Result<i32, DecodeError> {
    let mut d = Decoder::new(frame);
    let header = ResponseHeader::decode(&mut d, key.response_header_version(version))?;
    *frame = d.rest();
    Ok(header.correlation_id)
}
