//! Observations of clients whose requests the controller decides: they create and delete topics of
//! their own, and get producer ids. A request without a result may have had an effect or not.

use std::collections::BTreeMap;

use milena_types::{ProducerId, TopicId};

/// An event of such a client. Topics are named by their numbers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfAdmin {
    /// The creation of a topic is requested, once.
    CreateAsked(u16),
    /// The topic was created, with this id if the reply has it.
    Created(u16, Option<TopicId>),
    /// The deletion of the topic with this id is requested.
    DeleteAsked(u16, TopicId),
    /// The topic with this id was deleted.
    Deleted(u16, TopicId),
    /// A broker that must know all earlier replies about a topic shows it with this id, or not at
    /// all.
    Shown {
        /// The broker.
        broker: String,
        /// The topic.
        topic: u16,
        /// Its id.
        id: Option<TopicId>,
    },
    /// A broker that has applied all committed metadata lists the topics of these clients.
    Listed {
        /// The broker.
        broker: String,
        /// The tick before it had applied them.
        asked: u64,
        /// The topics.
        topics: BTreeMap<u16, TopicId>,
    },
    /// A new producer got this id.
    ProducerId(ProducerId),
}
