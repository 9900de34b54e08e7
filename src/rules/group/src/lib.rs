//! The rules of group coordinators: membership, generations and committed offsets. Pure.
//!
//! One [`Groups`] value holds the groups of one partition of `__consumer_offsets`. Its *hard* state
//! is what the records in that partition add up to. Pending joins, deadlines and heartbeats are
//! *soft* state: after a failover, members join again.
//!
//! Requests and replies are Kafka's own messages. The shell resolves topic ids and checks that
//! topics exist.

mod answer;
mod apply;
mod classic;
mod cluster;
mod compare;
mod consumer;
mod decision;
mod flat_map;
mod group;
mod groups;
mod member_view;
mod membership;
mod record;
mod recorded;
mod request;
mod settings;
mod share;
mod streams;
mod subscription;
mod summary;
#[cfg(test)]
mod tests;
mod text;
mod typed_record;
mod unreplicated;
mod view;

pub use cluster::{Client, Cluster, FixedCluster, TopicInfo, hash_topic};
pub use decision::{GroupsOutcome, Job, Token};
pub use groups::Groups;
pub use member_view::{MemberView, Protocol};
pub use record::{Record, Transaction};
pub use request::{Caller, Reply, Request, StreamsHeartbeatReply};
pub use settings::Settings;
pub use share::{StateAction, StateChange, StateReport};
pub use summary::{GroupSummary, Summary, TopicOffsets};
pub use view::{GroupView, Stage};
