//! The host of an ACL: `*`, one address, or a CIDR range (KIP-1276).

use std::net::IpAddr;
use std::str::FromStr;

use super::WILDCARD;

/// An address as Java prints it, which is the only spelling that an ACL's host matches: IPv6 with
/// all eight groups (`0:0:0:0:0:0:0:1`), and an IPv4 client of an IPv6 socket as IPv4.
pub fn host_text(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address
            .segments()
            .map(|group| format!("{group:x}"))
            .join(":"),
    }
}

/// Whether the host of an ACL includes `address`. A text that is no address or range includes
/// nothing.
pub(super) fn includes(host: &str, address: IpAddr) -> bool {
    if host == WILDCARD {
        true
    } else if host.contains('/') {
        host.parse::<Cidr>()
            .is_ok_and(|range| range.contains(address))
    } else {
        // Parsing first saves the allocation for the hosts that differ.
        host.parse() == Ok(address.to_canonical()) && host == host_text(address)
    }
}

/// A range of addresses, such as `10.0.0.0/8` or `2001:db8::/32`. Bits after the prefix are
/// ignored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cidr {
    network: IpAddr,
    prefix_bits: u32,
}

/// The text is no range of addresses.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0:?} is not a CIDR range: expected address/bits, such as 10.0.0.0/8 or 2001:db8::/32")]
pub struct InvalidCidr(pub String);

impl Cidr {
    /// Whether `address` is in the range. An IPv4 address is in no IPv6 range.
    pub fn contains(&self, address: IpAddr) -> bool {
        let same_bits = match (self.network, address.to_canonical()) {
            (IpAddr::V4(network), IpAddr::V4(address)) => {
                (network.to_bits() ^ address.to_bits()).leading_zeros()
            }
            (IpAddr::V6(network), IpAddr::V6(address)) => {
                (network.to_bits() ^ address.to_bits()).leading_zeros()
            }
            _ => return false,
        };
        same_bits >= self.prefix_bits
    }
}

impl FromStr for Cidr {
    type Err = InvalidCidr;

    fn from_str(text: &str) -> Result<Cidr, InvalidCidr> {
        let invalid = || InvalidCidr(text.to_owned());
        let (network, bits) = text.split_once('/').ok_or_else(invalid)?;
        let network: IpAddr = network.parse().map_err(|_| invalid())?;
        let prefix_bits: u32 = bits.parse().map_err(|_| invalid())?;

        let address_bits = if network.is_ipv4() { 32 } else { 128 };
        if bits.starts_with('+') || prefix_bits > address_bits {
            return Err(invalid());
        }
        Ok(Cidr {
            network,
            prefix_bits,
        })
    }
}
