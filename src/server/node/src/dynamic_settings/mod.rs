//! The dynamic settings of a broker (KIP-226), as far as they concern the node around it. The node
//! checks a change before the controller stores it, and applies it to its listeners when it is
//! committed. The broker applies the other keys itself, with each new snapshot of the metadata.

mod guard;
mod listening;

pub(crate) use guard::guard;
pub(crate) use listening::{Listening, MetricsByListener, Serving};
