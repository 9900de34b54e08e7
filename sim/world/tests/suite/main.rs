//! Tests of the simulated world, through its public API.

mod cost;
mod crash_disk;
mod disk;
mod double;
mod net;
mod objects;
mod prices;
mod stepped;
mod threads;
mod world;
