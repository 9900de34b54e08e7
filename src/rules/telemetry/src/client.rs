//! What a broker knows about the sender of a request.

use milena_types::Uuid;

/// A client, as subscriptions match it and as labels name it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Client {
    /// The id that a broker gave to this instance of a producer, consumer or admin client.
    pub instance_id: Uuid,
    /// `client.id`.
    pub client_id: Option<String>,
    /// The name of its library, such as `apache-kafka-java`.
    pub software_name: Option<String>,
    /// The version of its library.
    pub software_version: Option<String>,
    /// The address of its connection, as Java prints it.
    pub host: String,
    /// The port of its connection.
    pub port: u16,
    /// The principal of its connection.
    pub principal: String,
}
