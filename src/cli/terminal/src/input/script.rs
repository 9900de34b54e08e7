//! Reads SQL scripts.

use super::sources;
use crate::Problem;

/// The size of the largest script.
pub const SCRIPT_BYTES_MAX: u64 = 4 << 20;

/// The text of the script `name`.
pub fn text_of(bytes: Vec<u8>, name: &str) -> Result<String, Problem> {
    // UTF-16 shrinks when it is decoded, so the parser would not notice that the end was cut off
    if bytes.len() as u64 > SCRIPT_BYTES_MAX {
        return Err(format!(
            "{name}: The script is larger than {} MiB.",
            SCRIPT_BYTES_MAX >> 20
        ));
    }
    milena_text::encoding::decode_lines(&bytes).map_err(|error| format!("{name}: {error}"))
}

/// The text of the script in `file`.
pub fn read(file: &str) -> Result<String, Problem> {
    let bytes = sources::read(file).map_err(|error| format!("{file}: {error}"))?;
    text_of(bytes, file)
}
