//! Recognises the topics in which Connect keeps its state. Whoever writes to them can start work that
//! runs with the worker's rights.

/// Whether `topic` is named like `connect-configs` or `docker-connect-offsets`.
pub fn is_named_like_connect(topic: &str) -> bool {
    const ENDINGS: [&str; 5] = ["config", "configs", "offsets", "status", "statuses"];

    let has_word = topic.split(['-', '_', '.']).any(|word| word == "connect");
    has_word && ENDINGS.iter().any(|ending| topic.ends_with(ending))
}
