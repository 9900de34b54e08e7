//! Tests of the host on real threads, files and sockets. `application` and `process` are programs
//! of their own.

mod common;
mod contract;
mod disk;
mod lanes;
mod network;
