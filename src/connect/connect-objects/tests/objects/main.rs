//! Tests of the S3 sink on a bucket in memory. `tests/proofs/connect/test_objects.py` uses a real one.

mod aiven;
mod crashes;
mod fields;
mod formats;
mod harness;
mod keys;
mod objects;
