//! The object store of the world. [`Bucket`] is what a test sees of it, and `seam` what a node sees.
//!
//! `s3://NAME/prefix`, `gs://NAME/prefix` and `az://NAME/prefix` all mean the bucket `NAME`, and
//! `file:///prefix` means the bucket with the empty name. Every bucket exists, and begins empty.

mod bucket;
mod seam;

pub use bucket::Bucket;
pub use seam::{STORE_CALL, STORE_TIMEOUT};
