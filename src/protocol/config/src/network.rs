//! Listeners: where a node listens, its advertised addresses and the security protocols. Host names
//! are not resolved here, and the machine's interfaces are not read.

use std::net::IpAddr;

use crate::roles::Roles;
use crate::{ConfigError, Endpoint, Listener, SecurityProtocol, Settings, Voter};

/// The listeners of a node.
pub(crate) struct Network {
    pub(crate) listeners: Vec<Listener>,
    /// The advertised addresses of the broker listeners. An empty host means this machine's name.
    pub(crate) advertised: Vec<Listener>,
    pub(crate) controller_names: Vec<String>,
    /// The advertised addresses of its controller listeners, in the order of `controller_names`. An
    /// empty host means this machine's name.
    pub(crate) controllers: Vec<Listener>,
    /// The protocol of the first of `controller_names`, which a node uses to reach the controllers.
    pub(crate) controller_protocol: SecurityProtocol,
    pub(crate) inter_broker: String,
    /// The names in `listener.security.protocol.map`. Some may be listeners of other nodes.
    pub(crate) mapped_names: Vec<String>,
}

impl Network {
    pub(crate) fn new(settings: &Settings, roles: Roles) -> Result<Network, ConfigError> {
        let controller_names = upper(settings, "controller.listener.names");
        if controller_names.is_empty() {
            return Err(settings.refuse("controller.listener.names", "at least one name is needed"));
        }

        let map = protocol_map(settings)?;
        let protocol = |name: &str| mapped_protocol(&map, &controller_names, name);

        let listeners = configured_listeners(settings, &controller_names)?;
        check_unmapped_controllers(settings, roles, &map, &listeners, &controller_names)?;

        let is_broker = |listener: &&Listener| !controller_names.contains(&listener.name);
        check_roles(settings, roles, &listeners, is_broker)?;

        // As in Kafka, brokers and controllers may share one value of `advertised.listeners`.
        let is_of_own_role = |listener: &Listener| {
            if is_broker(&listener) {
                roles.broker
            } else {
                roles.controller
            }
        };
        let explicit = match settings.get("advertised.listeners") {
            Some(text) if !text.is_empty() => {
                listeners_advertised(settings, &listeners, protocol, is_of_own_role)?
            }
            _ => Vec::new(),
        };
        let all = if explicit.is_empty() {
            &listeners
        } else {
            &explicit
        };
        let advertised: Vec<Listener> = all.iter().filter(is_broker).cloned().collect();
        let inter_broker = if roles.broker {
            inter_broker(settings, &advertised)?
        } else {
            String::new()
        };

        let mut controllers = Vec::new();
        for name in &controller_names {
            let mut candidates = explicit.iter().chain(&listeners);
            if let Some(listener) = candidates.find(|listener| listener.name == *name) {
                controllers.push(listener.clone());
            }
        }
        let controller_protocol =
            protocol(&controller_names[0]).unwrap_or(SecurityProtocol::Plaintext);

        Ok(Network {
            listeners,
            advertised,
            controller_names,
            controllers,
            controller_protocol,
            inter_broker,
            mapped_names: map.into_iter().map(|(name, _)| name).collect(),
        })
    }

    /// Takes the listeners from `settings`, which a running broker has changed. Those that clients
    /// and other nodes know stay as they are: the advertised ones, and those of controllers.
    pub(crate) fn change_listeners(&mut self, settings: &Settings) -> Result<(), ConfigError> {
        let mut wanted = configured_listeners(settings, &self.controller_names)?;
        let is_fixed = |listener: &Listener| {
            let is_advertised = self
                .advertised
                .iter()
                .any(|other| other.name == listener.name);
            is_advertised || self.controller_names.contains(&listener.name)
        };

        wanted.retain(|listener| !is_fixed(listener));
        self.listeners.retain(is_fixed);
        self.listeners.extend(wanted);
        self.mapped_names = protocol_map(settings)?
            .into_iter()
            .map(|(name, _)| name)
            .collect();
        Ok(())
    }

    /// The listeners that the node has or connects to, each once.
    pub(crate) fn protocols(&self) -> impl Iterator<Item = (&str, SecurityProtocol)> {
        let own = self
            .listeners
            .iter()
            .map(|listener| (listener.name.as_str(), listener.security));
        let controller = self.controller_names[0].as_str();
        let remote =
            (!self.listens_at(controller)).then_some((controller, self.controller_protocol));
        own.chain(remote)
    }

    /// The protocol of the listener `name`, if the node has it or connects to it.
    pub(crate) fn protocol_of(&self, name: &str) -> Option<SecurityProtocol> {
        self.protocols()
            .find(|(other, _)| *other == name)
            .map(|(_, protocol)| protocol)
    }

    pub(crate) fn listens_at(&self, name: &str) -> bool {
        self.listeners.iter().any(|listener| listener.name == name)
    }

    pub(crate) fn uses_tls(&self) -> bool {
        self.protocols().any(|(_, protocol)| protocol.uses_tls())
    }

    pub(crate) fn uses_sasl(&self) -> bool {
        self.protocols().any(|(_, protocol)| protocol.uses_sasl())
    }

    /// False for a key of TLS or SASL if no listener has that protocol.
    pub(crate) fn uses(&self, key: &str) -> bool {
        match key.split('.').next() {
            Some("ssl") => self.uses_tls(),
            Some("sasl") => self.uses_sasl(),
            _ => true,
        }
    }

    /// Replaces `0.0.0.0` in the addresses for clients. A node that is the only voter is advertised
    /// as `localhost`. In a cluster that would be wrong for every other node, so it is an error.
    pub(crate) fn advertise_broker_wildcards(
        &mut self,
        settings: &Settings,
        is_only_voter: bool,
        warnings: &mut Vec<String>,
    ) -> Result<(), ConfigError> {
        for listener in &mut self.advertised {
            if !is_wildcard(&listener.endpoint.host) {
                continue;
            }

            if !is_only_voter {
                let reason = format!(
                    "{listener} is not an address that other nodes can connect to: set \
                     advertised.listeners to the name under which they reach this one"
                );
                return Err(settings.refuse("listeners", reason));
            }

            warnings.push(format!(
                "clients of {listener} are told to connect to `localhost`: set \
                 advertised.listeners to the name under which they reach this node"
            ));
            listener.endpoint.host = "localhost".to_owned();
        }

        Ok(())
    }

    /// Replaces `0.0.0.0` in the addresses of this controller. Before Kafka 3.9 they could not be
    /// advertised, so many clusters have such files (KAFKA-18281). The other nodes already reach
    /// `own_voter`, this node's entry in `controller.quorum.voters`. Without one, this machine's
    /// name is advertised, as in Kafka.
    pub(crate) fn advertise_controller_wildcards(&mut self, own_voter: Option<&Voter>) {
        let known = own_voter.filter(|voter| !is_wildcard(&voter.endpoint.host));

        // An empty host stands for this machine's name, which other nodes may not resolve
        // (KAFKA-20380). That name still serves them better than a loopback address.
        let replaces_empty = known.is_some_and(|voter| !is_loopback(&voter.endpoint.host));

        for listener in &mut self.controllers {
            let host = &listener.endpoint.host;
            let is_replaced = is_wildcard(host) || (host.is_empty() && replaces_empty);
            if !is_replaced {
                continue;
            }

            match known {
                // The entry is for the first listener. Its port may be mapped to the local one.
                Some(voter) if listener.name == self.controller_names[0] => {
                    listener.endpoint.clone_from(&voter.endpoint);
                }
                Some(voter) => listener.endpoint.host.clone_from(&voter.endpoint.host),
                None => listener.endpoint.host.clear(),
            }
        }
    }

    /// Whether `server` is certainly this node: host and port are those of one of its listeners.
    pub(crate) fn is_own(&self, server: &Endpoint) -> bool {
        let own = self
            .listeners
            .iter()
            .chain(&self.advertised)
            .chain(&self.controllers);
        for Listener { endpoint, .. } in own {
            if endpoint.port != server.port {
                continue;
            }

            let host = &endpoint.host;
            let accepts_loopback = host.is_empty() || is_wildcard(host) || is_loopback(host);
            if *host == server.host || (is_loopback(&server.host) && accepts_loopback) {
                return true;
            }
        }
        false
    }
}

/// The value of `listeners`, with their protocols.
pub(crate) fn configured_listeners(
    settings: &Settings,
    controller_names: &[String],
) -> Result<Vec<Listener>, ConfigError> {
    let map = protocol_map(settings)?;
    let protocol = |name: &str| mapped_protocol(&map, controller_names, name);
    let listeners = listeners(settings, "listeners", protocol)?;
    check_ports(settings, &listeners)?;
    Ok(listeners)
}

/// The protocol of the listener `name`. As in Kafka, a controller listener needs no entry in `map`.
fn mapped_protocol(
    map: &[(String, SecurityProtocol)],
    controller_names: &[String],
    name: &str,
) -> Option<SecurityProtocol> {
    if let Some((_, protocol)) = map.iter().find(|(mapped, _)| mapped == name) {
        return Some(*protocol);
    }

    let is_controller = controller_names.iter().any(|controller| controller == name);
    is_controller.then_some(SecurityProtocol::Plaintext)
}

/// A controller listener without an entry in the map is PLAINTEXT. That must not happen because the
/// name in its entry is misspelt, so the map must not secure a listener that the node does not
/// know.
fn check_unmapped_controllers(
    settings: &Settings,
    roles: Roles,
    map: &[(String, SecurityProtocol)],
    listeners: &[Listener],
    controller_names: &[String],
) -> Result<(), ConfigError> {
    let is_own = |name: &String| listeners.iter().any(|listener| listener.name == *name);
    let is_mapped = |name: &String| map.iter().any(|(mapped, _)| mapped == name);
    let mut used = controller_names
        .iter()
        .filter(|name| is_own(name) || !roles.controller);
    let Some(unmapped) = used.find(|name| !is_mapped(name)) else {
        return Ok(());
    };

    for (name, protocol) in map {
        let is_known = is_own(name) || controller_names.contains(name) || name == protocol.name();
        if !is_known && *protocol != SecurityProtocol::Plaintext {
            let reason = format!(
                "it has an entry for {name}, which is no listener, and none for {unmapped}"
            );
            return Err(settings.refuse("listener.security.protocol.map", reason));
        }
    }
    Ok(())
}

/// Checks that a node has the listeners that its roles need, and no others.
fn check_roles(
    settings: &Settings,
    roles: Roles,
    listeners: &[Listener],
    is_broker: impl Fn(&&Listener) -> bool,
) -> Result<(), ConfigError> {
    let brokers = listeners.iter().filter(is_broker).count();
    let reason = if roles.broker && brokers == 0 {
        "a broker needs a listener that is not a controller's"
    } else if !roles.broker && brokers > 0 {
        "a node that is only a controller must have only listeners in controller.listener.names"
    } else if !roles.controller && brokers < listeners.len() {
        "a node that is only a broker must have no listener in controller.listener.names"
    } else {
        return Ok(());
    };
    Err(settings.refuse("listeners", reason))
}

/// The listener that brokers use among themselves. As in Kafka, it is set by name or by security
/// protocol. A broker with one listener needs neither.
fn inter_broker(settings: &Settings, advertised: &[Listener]) -> Result<String, ConfigError> {
    const NAME: &str = "inter.broker.listener.name";
    const PROTOCOL: &str = "security.inter.broker.protocol";

    let named = settings
        .value(NAME)
        .text()
        .filter(|name| !name.is_empty())
        .map(str::to_ascii_uppercase);
    let is_protocol_set = settings.get(PROTOCOL).is_some();
    if named.is_some() && is_protocol_set {
        return Err(settings.refuse(NAME, format!("it must not be set together with {PROTOCOL}")));
    }
    if named.is_none()
        && !is_protocol_set
        && let [only] = advertised
    {
        return Ok(only.name.clone());
    }

    let name = named.unwrap_or_else(|| {
        settings
            .value(PROTOCOL)
            .text()
            .unwrap_or_default()
            .to_ascii_uppercase()
    });
    if advertised.iter().any(|listener| listener.name == name) {
        return Ok(name);
    }

    let names: Vec<&str> = advertised
        .iter()
        .map(|listener| listener.name.as_str())
        .collect();
    let reason = format!(
        "it must be an advertised listener of this broker: {}",
        names.join(", ")
    );
    Err(settings.refuse(NAME, reason))
}

/// Parses `listener.security.protocol.map` into names and protocols.
fn protocol_map(settings: &Settings) -> Result<Vec<(String, SecurityProtocol)>, ConfigError> {
    const KEY: &str = "listener.security.protocol.map";

    let value = settings.value(KEY);
    let entries = value
        .text()
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty());

    let mut map: Vec<(String, SecurityProtocol)> = Vec::new();
    for entry in entries {
        let Some((name, protocol)) = entry.split_once(':') else {
            return Err(settings.refuse(KEY, format!("`{entry}` is not NAME:PROTOCOL")));
        };
        let Some(protocol) = SecurityProtocol::from_name(protocol.trim()) else {
            let reason = format!("`{protocol}` is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
            return Err(settings.refuse(KEY, reason));
        };

        let name = name.trim().to_ascii_uppercase();
        if map
            .iter()
            .any(|(earlier, other)| *earlier == name && *other != protocol)
        {
            return Err(settings.refuse(KEY, format!("`{name}` has two protocols")));
        }

        map.push((name, protocol));
    }

    Ok(map)
}

fn listeners(
    settings: &Settings,
    key: &'static str,
    protocol: impl Fn(&str) -> Option<SecurityProtocol>,
) -> Result<Vec<Listener>, ConfigError> {
    let mut result: Vec<Listener> = Vec::new();
    for text in settings.value(key).list() {
        let listener =
            Listener::parse(text, &protocol).map_err(|reason| settings.refuse(key, reason))?;
        if result.iter().any(|other| other.name == listener.name) {
            return Err(settings.refuse(key, format!("{} occurs twice", listener.name)));
        }
        result.push(listener);
    }

    if result.is_empty() {
        return Err(settings.refuse(key, "at least one listener is needed, as NAME://host:port"));
    }

    Ok(result)
}

/// Checks that no two listeners have the same port, unless one has an IPv4 address and the other an
/// IPv6 address.
fn check_ports(settings: &Settings, listeners: &[Listener]) -> Result<(), ConfigError> {
    for (index, listener) in listeners.iter().enumerate() {
        let port = listener.endpoint.port;
        let clashes = |other: &Listener| {
            other.endpoint.port == port && !differ_in_ip_version(listener, other)
        };
        if port != 0 && listeners[..index].iter().any(clashes) {
            return Err(settings.refuse("listeners", format!("two listeners have port {port}")));
        }
    }

    Ok(())
}

fn differ_in_ip_version(left: &Listener, right: &Listener) -> bool {
    let left = left.endpoint.host.parse::<IpAddr>();
    let right = right.endpoint.host.parse::<IpAddr>();
    matches!((left, right), (Ok(left), Ok(right)) if left.is_ipv4() != right.is_ipv4())
}

fn listeners_advertised(
    settings: &Settings,
    own: &[Listener],
    protocol: impl Fn(&str) -> Option<SecurityProtocol>,
    is_of_own_role: impl Fn(&Listener) -> bool,
) -> Result<Vec<Listener>, ConfigError> {
    const KEY: &str = "advertised.listeners";

    let mut advertised = listeners(settings, KEY, protocol)?;
    advertised.retain(is_of_own_role);
    for listener in &advertised {
        if !own.iter().any(|other| other.name == listener.name) {
            let reason = format!("{} is not among the listeners", listener.name);
            return Err(settings.refuse(KEY, reason));
        }
        if is_wildcard(&listener.endpoint.host) {
            let reason = format!("{listener} is not an address that clients can connect to");
            return Err(settings.refuse(KEY, reason));
        }
    }

    Ok(advertised)
}

pub(crate) fn is_loopback(host: &str) -> bool {
    matches!(host, "localhost" | "127.0.0.1" | "::1")
}

/// Whether `host` is an address that means all interfaces. An empty host means that too, but is
/// advertised as this machine's name.
fn is_wildcard(host: &str) -> bool {
    matches!(host, "0.0.0.0" | "::")
}

fn upper(settings: &Settings, key: &str) -> Vec<String> {
    settings
        .value(key)
        .list()
        .iter()
        .map(|name| name.to_ascii_uppercase())
        .collect()
}
