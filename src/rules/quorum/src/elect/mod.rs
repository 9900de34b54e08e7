//! Elects the leader: votes and pre-votes, the start and the end of an epoch, and the changes of
//! role.

mod begin_epoch;
mod end_epoch;
mod pre_vote;
mod remote_epoch;
pub(crate) mod transition;
mod vote;
mod vote_requests;
