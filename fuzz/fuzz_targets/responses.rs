//! Decodes arbitrary bytes as responses: the first two bytes select the API and version, the rest
//! is the body. Nothing may panic, and accepted messages must survive writing and reading.
#![no_main]

mod every;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| every::decode_one(data, |name| name.ends_with("Response")));
