//! Lets the owner of a server follow each request through its connection, for example to time it.

use std::fmt::Debug;
use std::sync::Arc;

use milena_wire::ApiKey;

use crate::ConnectionInfo;

/// Follows the connections of one or more listeners.
pub trait Observer: Debug + Send + Sync {
    /// A client has connected, and has authenticated if it must. The result is dropped when the
    /// connection ends.
    fn connected(self: Arc<Self>, connection: &Arc<ConnectionInfo>) -> Box<dyn ConnectionObserver>;
}

/// Follows one connection, in its task.
pub trait ConnectionObserver: Send {
    /// `progress` has just happened.
    fn note(&mut self, progress: Progress);
}

/// A step of a connection. Requests start, and their replies are collected, in the same order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// This many bytes were read.
    Read(usize),
    /// A request was taken from the bytes read. Its size includes the length field.
    Taken(usize),
    /// The newest request has reached the service. The server answers some by itself.
    Started(ApiKey),
    /// The newest request is sequenced, with the name from [`crate::Call::also_named`].
    Sequenced(Option<&'static str>),
    /// The reply to the newest request is ready. A pipelined reply may lack this step, since it is
    /// polled only once it is the oldest.
    Ready,
    /// The reply to the oldest unanswered request is about to be sent. It has this many bytes.
    Collected(usize),
    /// The oldest unanswered request has ended without a response.
    Skipped,
    /// This many bytes of replies were written.
    Sent(usize),
}
