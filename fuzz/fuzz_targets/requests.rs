//! Decodes arbitrary bytes as requests: the first two bytes select the API and version, the rest is
//! the body. All of them are also decoded as a frame. Nothing may panic, and accepted messages must
//! survive writing and reading.
#![no_main]

mod every;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use milena_wire::frame::decode_request_header;

fuzz_target!(|data: &[u8]| {
    let mut frame = Bytes::copy_from_slice(data);
    let _ = every::within_budget(&[frame.len()], || decode_request_header(&mut frame));
    every::decode_one(data, |name| name.ends_with("Request"));
});
