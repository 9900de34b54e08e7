//! The client in an Envelope (KIP-590): its principal as Kafka's `DefaultPrincipalData`, and its
//! address.

use std::net::IpAddr;

use bytes::{BufMut, Bytes, BytesMut};
use milena_security::{Identity, Principal};
use milena_wire::messages::default_principal_data::DefaultPrincipalData;
use milena_wire::{EncodeError, Message, Str};

/// The version of the encoding, which precedes it.
const VERSION: i16 = 0;

const _: () = assert!(*DefaultPrincipalData::VERSIONS.end() == VERSION);

pub(crate) fn encode_identity(identity: &Identity) -> Result<Bytes, EncodeError> {
    let data = DefaultPrincipalData {
        r#type: Str::copy_from(identity.principal.kind()),
        name: Str::copy_from(identity.principal.name()),
        token_authenticated: identity.is_token,
        ..Default::default()
    };
    let mut bytes = BytesMut::new();
    bytes.put_i16(VERSION);
    bytes.extend_from_slice(&milena_wire::encode(&data, VERSION)?);
    Ok(bytes.freeze())
}

/// `None` for the encoding of another principal builder.
pub(crate) fn decode_identity(bytes: &Bytes) -> Option<Identity> {
    let encoded = bytes.strip_prefix(&VERSION.to_be_bytes())?;
    let data: DefaultPrincipalData = milena_wire::decode(bytes.slice_ref(encoded), VERSION).ok()?;
    Some(Identity {
        principal: Principal::new(&data.r#type, &data.name),
        is_token: data.token_authenticated,
    })
}

pub(crate) fn encode_address(address: IpAddr) -> Bytes {
    match address {
        IpAddr::V4(address) => Bytes::copy_from_slice(&address.octets()),
        IpAddr::V6(address) => Bytes::copy_from_slice(&address.octets()),
    }
}

pub(crate) fn decode_address(bytes: &[u8]) -> Option<IpAddr> {
    if let Ok(octets) = <[u8; 4]>::try_from(bytes) {
        return Some(IpAddr::from(octets));
    }

    let octets = <[u8; 16]>::try_from(bytes).ok()?;
    Some(IpAddr::from(octets))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_has_kafkas_encoding() {
        let identity = Identity {
            principal: Principal::user("ann"),
            is_token: true,
        };
        let bytes = encode_identity(&identity).unwrap();
        assert_eq!(&bytes[..], b"\0\0\x05User\x04ann\x01\0");
        assert_eq!(decode_identity(&bytes), Some(identity));
        for len in 0..bytes.len() {
            assert_eq!(decode_identity(&bytes.slice(..len)), None);
        }

        assert_eq!(
            decode_identity(&Bytes::from_static(b"\0\x01\x05User\x04ann\x01\0")),
            None
        );
    }

    #[test]
    fn an_address_has_4_or_16_bytes() {
        for address in ["10.0.0.1", "2001:db8::1"].map(|text| text.parse().unwrap()) {
            assert_eq!(decode_address(&encode_address(address)), Some(address));
        }
        assert_eq!(decode_address(&[1, 2, 3]), None);
    }
}
