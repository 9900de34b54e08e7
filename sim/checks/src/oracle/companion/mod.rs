//! Oracles of the companions: the Schema Registry, Connect, Streams and SQL. Their state is in
//! topics that sync before they acknowledge, so they hold while the faults of the brokers stay
//! within the promises. Nothing that happens to a companion's own machine excuses a wrong result.

pub(super) mod connect_sink;
pub(super) mod connect_source;
pub(super) mod gave_up;
mod program;
pub(super) mod registry_id;
pub(super) mod registry_lost;
pub(super) mod sql_result;
pub(super) mod streams_output;

/// The oracles that these events break.
#[cfg(test)]
fn fires(events: impl IntoIterator<Item = crate::observation::OfCompanion>) -> Vec<&'static str> {
    let history = events
        .into_iter()
        .map(crate::observation::Observation::Companion);
    super::history::fires(&Vec::from_iter(history))
}
