//! Addresses of nodes: `NAME://host:port`, `host:port`, `id@host:port`. Host names are not resolved
//! here.

use std::fmt;

use milena_types::{NodeId, SecurityProtocol};

/// A host name or IP address (without brackets), and a port.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Endpoint {
    /// The host. Empty means all interfaces.
    pub host: String,
    /// The port. 0 means that the system chooses one.
    pub port: u16,
}

impl Endpoint {
    /// Parses `host:port`. An IPv6 address must be in brackets.
    pub fn parse(text: &str) -> Result<Endpoint, String> {
        let wrong = || format!("`{text}` is not host:port");
        let (host, port) = text.rsplit_once(':').ok_or_else(wrong)?;
        let host = match host.strip_prefix('[') {
            Some(inner) => inner.strip_suffix(']').ok_or_else(wrong)?,
            None if host.contains(':') => {
                return Err(format!("`{text}`: an IPv6 address must be in brackets"));
            }
            None => host,
        };
        if host.contains(['/', '@', ' ', '[', ']']) {
            return Err(wrong());
        }

        let port = port
            .parse()
            .map_err(|_| format!("`{text}`: the port must be a number up to 65535"))?;
        Ok(Endpoint {
            host: host.to_owned(),
            port,
        })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// A named listener, or its advertised address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listener {
    /// The name, in upper case.
    pub name: String,
    /// The security protocol.
    pub security: SecurityProtocol,
    /// The address.
    pub endpoint: Endpoint,
}

impl Listener {
    /// Parses `NAME://host:port`. `protocol` returns the security protocol of a listener name.
    pub(crate) fn parse(
        text: &str,
        protocol: impl Fn(&str) -> Option<SecurityProtocol>,
    ) -> Result<Listener, String> {
        let (name, rest) = text
            .split_once("://")
            .ok_or_else(|| format!("`{text}` is not NAME://host:port"))?;
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
        if name.is_empty() || !name.chars().all(legal) {
            return Err(format!("`{name}` is not a valid listener name"));
        }

        let name = name.to_ascii_uppercase();
        let security = protocol(&name).ok_or_else(|| {
            format!("listener {name} has no entry in listener.security.protocol.map")
        })?;
        Ok(Listener {
            name,
            security,
            endpoint: Endpoint::parse(rest)?,
        })
    }
}

impl fmt::Display for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.name, self.endpoint)
    }
}

/// A voter of the metadata quorum as `controller.quorum.voters` names it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Voter {
    /// The node.
    pub id: NodeId,
    /// The address of its controller listener.
    pub endpoint: Endpoint,
}

impl Voter {
    /// Parses `id@host:port`.
    pub fn parse(text: &str) -> Result<Voter, String> {
        let wrong = || format!("`{text}` is not id@host:port");
        let (id, endpoint) = text.split_once('@').ok_or_else(wrong)?;
        let id = id.parse().ok().filter(|id| *id >= 0).ok_or_else(wrong)?;
        Ok(Voter {
            id: NodeId(id),
            endpoint: Endpoint::parse(endpoint)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_ports_and_brackets() {
        let endpoint = |host: &str, port| {
            Ok(Endpoint {
                host: host.to_owned(),
                port,
            })
        };
        assert_eq!(
            Endpoint::parse("127.0.0.1:9092"),
            endpoint("127.0.0.1", 9092)
        );
        assert_eq!(Endpoint::parse(":0"), endpoint("", 0));
        assert_eq!(Endpoint::parse("[::1]:9092"), endpoint("::1", 9092));
        assert_eq!(
            Endpoint::parse("[::1]:9092").unwrap().to_string(),
            "[::1]:9092"
        );

        for bad in [
            "",
            "host",
            "host:",
            "host:65536",
            "::1:9092",
            "[::1:9092",
            "a/b:1",
            "a b:1",
        ] {
            assert!(Endpoint::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn voters_have_an_id() {
        let voter = Voter::parse("3@controller-3:9093").unwrap();
        assert_eq!((voter.id, voter.endpoint.port), (NodeId(3), 9093));
        for bad in ["controller:9093", "-1@a:1", "x@a:1", "1@a"] {
            assert!(Voter::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn listeners_have_a_name_and_a_protocol() {
        let protocol = |name: &str| (name == "EXTERNAL").then_some(SecurityProtocol::Plaintext);
        let listener = Listener::parse("external://:9092", protocol).unwrap();
        assert_eq!(listener.to_string(), "EXTERNAL://:9092");
        for bad in ["EXTERNAL:9092", "://a:1", "OTHER://a:1", "EX TERNAL://a:1"] {
            assert!(Listener::parse(bad, protocol).is_err(), "{bad}");
        }
    }
}
