//! The quotas that the metadata stores, and the one that applies to a client.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use crate::SharedMap;

/// What a quota limits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kind {
    /// Bytes of produce requests per second.
    Produce,
    /// Bytes of fetch responses per second.
    Fetch,
    /// The time spent on requests, in percent of one thread.
    Request,
    /// Partitions created or deleted per second.
    Mutation,
    /// New connections per second. Only addresses have it, and they have no other kind.
    Connection,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 5] = [
        Kind::Produce,
        Kind::Fetch,
        Kind::Request,
        Kind::Mutation,
        Kind::Connection,
    ];

    /// Kafka's name of the quota.
    pub fn key(self) -> &'static str {
        match self {
            Kind::Produce => "producer_byte_rate",
            Kind::Fetch => "consumer_byte_rate",
            Kind::Request => "request_percentage",
            Kind::Mutation => "controller_mutation_rate",
            Kind::Connection => "connection_creation_rate",
        }
    }

    /// The kind with this name.
    pub fn of_key(key: &str) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.key() == key)
    }
}

/// The name of a user, a client id or an address. `None` is the default entity.
pub type Name = Option<Arc<str>>;

/// The target of a quota.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Entity {
    /// All clients of a user.
    User(Name),
    /// All clients with a client id.
    ClientId(Name),
    /// The clients of a user (first) that have a client id (second).
    UserAndClientId(Name, Name),
    /// An address, or a host name, which each broker resolves.
    Ip(Name),
}

impl Entity {
    /// Kafka's entity type of users.
    pub const USER: &'static str = "user";
    /// Kafka's entity type of client ids.
    pub const CLIENT_ID: &'static str = "client-id";
    /// Kafka's entity type of addresses.
    pub const IP: &'static str = "ip";

    /// The address that `name` spells. `None` for a host name.
    pub fn literal_address(name: &str) -> Option<IpAddr> {
        name.trim_matches(['[', ']']).parse().ok()
    }

    /// The entity with these types and names, in any order. `None` if Kafka has no such
    /// combination.
    pub fn from_parts<'a>(
        parts: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
    ) -> Option<Entity> {
        // No entity has three parts, so further ones need not be read.
        let mut parts: Vec<_> = parts.into_iter().take(3).collect();
        parts.sort_unstable();
        let name = |name: Option<&str>| name.map(Arc::from);

        match parts[..] {
            [(Entity::USER, user)] => Some(Entity::User(name(user))),
            [(Entity::CLIENT_ID, id)] => Some(Entity::ClientId(name(id))),
            [(Entity::CLIENT_ID, id), (Entity::USER, user)] => {
                Some(Entity::UserAndClientId(name(user), name(id)))
            }
            [(Entity::IP, address)] => Some(Entity::Ip(name(address))),
            _ => None,
        }
    }

    /// The types and names, ordered by type.
    pub fn parts(&self) -> Vec<(&'static str, Option<&str>)> {
        match self {
            Entity::User(user) => vec![(Entity::USER, user.as_deref())],
            Entity::ClientId(id) => vec![(Entity::CLIENT_ID, id.as_deref())],
            Entity::UserAndClientId(user, id) => {
                vec![
                    (Entity::CLIENT_ID, id.as_deref()),
                    (Entity::USER, user.as_deref()),
                ]
            }
            Entity::Ip(address) => vec![(Entity::IP, address.as_deref())],
        }
    }
}

/// The sender of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Client {
    user: Arc<str>,
    id: Arc<str>,
}

impl Client {
    /// `user` is the name of the principal, without its type. A request without a client id has the
    /// empty one.
    pub fn new(user: &str, client_id: &str) -> Client {
        Client {
            user: user.into(),
            id: client_id.into(),
        }
    }

    /// The name of its principal.
    pub fn user(&self) -> &str {
        &self.user
    }

    /// Its client id.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The entities that match, in Kafka's order of precedence.
    fn entities(&self) -> [Entity; 8] {
        let user = || Some(self.user.clone());
        let id = || Some(self.id.clone());
        [
            Entity::UserAndClientId(user(), id()),
            Entity::UserAndClientId(user(), None),
            Entity::User(user()),
            Entity::UserAndClientId(None, id()),
            Entity::UserAndClientId(None, None),
            Entity::User(None),
            Entity::ClientId(id()),
            Entity::ClientId(None),
        ]
    }
}

/// The quota that applies to a client.
#[derive(Clone, PartialEq, Debug)]
pub struct Limit {
    /// The limit, in the unit of its kind. It is above zero.
    pub rate: f64,
    /// The clients that share it. The entity has no default names: a default applies to each name
    /// separately.
    pub shared_by: Entity,
}

/// All stored quotas. Clones are cheap, and a change of a clone takes logarithmic time.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct ClientQuotas {
    /// By entity and key. Keys that this version does not know are kept.
    values: SharedMap<Entity, BTreeMap<String, f64>>,
    /// The names of the entities of each address, which has several spellings.
    addresses: SharedMap<IpAddr, Vec<Arc<str>>>,
    /// The names that are no literal addresses.
    hosts: SharedMap<Arc<str>, ()>,
}

impl ClientQuotas {
    /// Whether no quota is stored.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The number of entities that have a quota.
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// The value that is stored for exactly this entity.
    pub fn get(&self, entity: &Entity, key: &str) -> Option<f64> {
        self.values.get(entity)?.get(key).copied()
    }

    /// All entities with their values by key, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&Entity, &BTreeMap<String, f64>)> {
        self.values.iter()
    }

    /// Stores a value, or removes it if it is `None`.
    pub fn set(&mut self, entity: &Entity, key: &str, value: Option<f64>) {
        let mut values = self.values.get(entity).cloned().unwrap_or_default();
        match value {
            Some(value) => values.insert(key.to_owned(), value),
            None => values.remove(key),
        };

        if let Entity::Ip(Some(name)) = entity {
            self.index_address(name, !values.is_empty());
        }

        if values.is_empty() {
            self.values.remove(entity);
        } else {
            self.values.insert(entity.clone(), values);
        }
    }

    fn index_address(&mut self, name: &Arc<str>, exists: bool) {
        let Some(address) = Entity::literal_address(name) else {
            if exists {
                self.hosts.insert(name.clone(), ());
            } else {
                self.hosts.remove(name);
            }
            return;
        };

        let address = address.to_canonical();
        let mut names = self.addresses.get(&address).cloned().unwrap_or_default();
        names.retain(|other| other != name);

        if exists {
            names.push(name.clone());
            names.sort_unstable();
        }

        if names.is_empty() {
            self.addresses.remove(&address);
        } else {
            self.addresses.insert(address, names);
        }
    }

    /// Whether a quota of any kind applies to `client`.
    pub fn has_limit(&self, client: &Client) -> bool {
        client
            .entities()
            .iter()
            .any(|entity| self.values.contains_key(entity))
    }

    /// The most specific quota of this kind for `client`.
    pub fn limit(&self, kind: Kind, client: &Client) -> Option<Limit> {
        let user = || Some(client.user.clone());
        let id = || Some(client.id.clone());

        for entity in &client.entities() {
            let Some(rate) = self.rate(entity, kind) else {
                continue;
            };
            let shared_by = match entity {
                Entity::UserAndClientId(..) => Entity::UserAndClientId(user(), id()),
                Entity::User(_) => Entity::User(user()),
                _ => Entity::ClientId(id()),
            };
            return Some(Limit { rate, shared_by });
        }
        None
    }

    /// The host names that have a quota, in order.
    pub fn hosts(&self) -> impl Iterator<Item = &Arc<str>> {
        self.hosts.keys()
    }

    /// The new connections per second that `address` may open, to which the names `hosts` resolve.
    /// Of several spellings and names the lowest value counts.
    pub fn connection_rate(&self, address: IpAddr, hosts: &[Arc<str>]) -> Option<f64> {
        let rate_of = |name: Name| self.rate(&Entity::Ip(name), Kind::Connection);

        let spellings = self.addresses.get(&address.to_canonical());
        let names = spellings.into_iter().flatten().chain(hosts);
        let rates = names.filter_map(|name| rate_of(Some(name.clone())));
        rates.reduce(f64::min).or_else(|| rate_of(None))
    }

    /// A value that is not above zero cannot be set, but the log may come from elsewhere.
    fn rate(&self, entity: &Entity, kind: Kind) -> Option<f64> {
        self.get(entity, kind.key()).filter(|rate| *rate > 0.0)
    }
}
