//! The users of HTTP services, and what they may do. The brokers decide both: a password or token
//! is checked by logging in with it, and permissions are asked for on that connection. So it works
//! with any Kafka cluster.
//!
//! - [`ClusterLogin`] says how a service reaches its cluster, and gives the protection of its
//!   listeners.
//! - [`Caller`] is the sender of one request. A service tells it what the request [`Need`]s.
//! - [`Creators`] checks the users whose work goes on after their request.
//! - [`Grants`] are the answers of the brokers, for rules that are pure.

mod caller;
mod cluster;
mod connect_topics;
mod creator;
mod gate;
mod https;
mod logins;
mod need;

pub use caller::{Caller, Denial};
pub use cluster::{ClusterLogin, UserListener, open_address};
pub use connect_topics::is_named_like_connect;
pub use creator::{Creator, Creators};
pub use https::https_settings;
pub use milena_config::AuthorizerSettings;
pub use milena_security::acl::Operation;
pub use need::{Grants, Need, SubjectUse};
