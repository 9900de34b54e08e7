//! Counts the words in the topic `lines`, and writes each new count to `word-counts`.
//!
//! ```text
//! milena topic create lines --partitions 3; milena topic create word-counts
//! cargo run -p milena-streams --example word_count -- localhost:9092
//! echo 'to be or not to be' | milena produce lines
//! milena consume word-counts --from beginning --read-committed --key-separator ' '
//! ```

mod common;

use milena_streams::{Builder, Serde};

fn main() -> std::process::ExitCode {
    let builder = Builder::new("word-count");
    builder
        .stream("lines", Serde::string(), Serde::string())
        .flat_map_values(|line| Vec::from_iter(line.split_whitespace().map(str::to_lowercase)))
        .group_by(|_, word| word.clone())
        .count("counts")
        .to_stream()
        .map_values(|count| count.to_string())
        .to("word-counts");

    common::main(&builder)
}
