//! Topologies, operators and state stores; pure.
