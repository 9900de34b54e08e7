//! Decodes any of Kafka's messages by its definition into named fields, for people to read: in the
//! tools that print stored records, and in the views of a simulated run. Nodes and clients use the
//! generated types of `milena-wire` instead.

mod decode;

pub use decode::{to_json, to_json_without_bytes};
pub use milena_definitions::Message;

/// The folder and the text of each definition.
type Files = &'static [(&'static str, &'static str)];

/// The definitions in the folder `folder` of Kafka's schemas that are no request and no response.
pub fn stored(folder: &str) -> Vec<Message> {
    const FILES: Files = include!(concat!(env!("OUT_DIR"), "/stored.rs"));
    FILES
        .iter()
        .filter(|(known, _)| *known == folder)
        .filter_map(parse)
        .collect()
}

/// The definitions of all requests and responses.
pub fn of_apis() -> Vec<Message> {
    const FILES: Files = include!(concat!(env!("OUT_DIR"), "/apis.rs"));
    FILES.iter().filter_map(parse).collect()
}

fn parse((_, text): &(&str, &str)) -> Option<Message> {
    Message::parse(text).expect("the generator has read it")
}
