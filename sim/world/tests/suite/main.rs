//! Tests of the simulated world, through its public API.

mod disk;
mod double;
mod net;
mod stepped;
mod world;
