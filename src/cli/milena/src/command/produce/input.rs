//! Reads what `milena produce` sends: the lines of standard input, or whole files.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line reads its input on a thread"
)]

use std::fs::File;
use std::io::{self, Read};

use milena_runtime::sync::mpsc;
use milena_terminal::Problem;

/// What some editors put at the start of a UTF-8 file. It would become part of the first key.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
/// UTF-16 is converted as a whole.
const UTF16_BYTES_MAX: usize = 256 << 20;
const READ_BYTES: usize = 64 << 10;

/// Some lines or files, or why the next one cannot be read.
pub type Items = Result<Vec<Vec<u8>>, Problem>;

/// What ends a line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LineEnds {
    /// LF, or CR and LF.
    Lf,
    /// A CR alone too, as in Java.
    AlsoCr,
}

/// Reads `files`, or the lines of standard input if there are none. Each may have `bytes_max`.
///
/// The thread is not the runtime's, so that the command can end while it waits for input.
pub fn start(files: Vec<String>, ends: LineEnds, bytes_max: usize) -> mpsc::Receiver<Items> {
    let (sender, receiver) = mpsc::channel(2);
    std::thread::spawn(move || {
        let mut deliver = |items| sender.blocking_send(items).is_ok();
        if files.is_empty() {
            if let Err(problem) = read_lines(&mut io::stdin(), ends, bytes_max, &mut deliver) {
                deliver(Err(problem));
            }
            return;
        }

        for path in &files {
            if !deliver(read_file(path, bytes_max).map(|content| vec![content])) {
                return;
            }
        }
    });
    receiver
}

pub fn read_file(path: &str, bytes_max: usize) -> Result<Vec<u8>, Problem> {
    let mut file = File::open(path).map_err(|error| error.to_string())?;
    read_all(&mut file, bytes_max)
}

fn read_all(input: &mut dyn Read, bytes_max: usize) -> Result<Vec<u8>, Problem> {
    let mut content = Vec::new();
    input
        .take(bytes_max as u64 + 1)
        .read_to_end(&mut content)
        .map_err(|error| error.to_string())?;

    if content.len() > bytes_max {
        return Err(too_long(bytes_max));
    }
    Ok(content)
}

fn too_long(bytes_max: usize) -> Problem {
    format!("it has more than {bytes_max} bytes, so split it")
}

/// Delivers lines as soon as they are complete, until `deliver` returns false.
fn read_lines(
    input: &mut dyn Read,
    ends: LineEnds,
    bytes_max: usize,
    deliver: &mut dyn FnMut(Items) -> bool,
) -> Result<(), Problem> {
    let mut chunk = vec![0; READ_BYTES];
    let mut partial = Vec::new();
    let mut is_first_line = true;
    let mut follows_cr = false;
    loop {
        let length = match input.read(&mut chunk) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            read => read.map_err(|error| format!("standard input: {error}"))?,
        };
        let has_ended = length == 0;
        let new_start = partial.len();
        partial.extend_from_slice(&chunk[..length]);

        if is_first_line && matches!(partial[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
            let all = read_all(&mut partial.as_slice().chain(input), UTF16_BYTES_MAX)?;
            let text = milena_text::encoding::decode(&all).map_err(|error| error.to_string())?;
            return read_lines(&mut text.as_bytes(), ends, bytes_max, deliver);
        }

        if ends == LineEnds::AlsoCr {
            // A line is delivered at its CR, and the LF may come with the next read.
            for byte in partial.split_off(new_start) {
                match byte {
                    b'\n' if follows_cr => {}
                    b'\r' => partial.push(b'\n'),
                    _ => partial.push(byte),
                }
                follows_cr = byte == b'\r';
            }
        }

        if has_ended || partial[new_start..].contains(&b'\n') {
            if is_first_line && partial.starts_with(BYTE_ORDER_MARK) {
                partial.drain(..BYTE_ORDER_MARK.len());
            }
            is_first_line = false;

            if !deliver(Ok(whole_lines(&mut partial, has_ended))) || has_ended {
                return Ok(());
            }
        }

        if partial.len() > bytes_max {
            return Err(too_long(bytes_max));
        }
    }
}

/// Removes the complete lines from `buffer`, without line ends. At the end of the input, the rest
/// counts as a line.
fn whole_lines(buffer: &mut Vec<u8>, ended: bool) -> Vec<Vec<u8>> {
    let end = if ended {
        buffer.len()
    } else {
        let last_line_end = buffer.iter().rposition(|byte| *byte == b'\n');
        last_line_end.map_or(0, |position| position + 1)
    };
    if end == 0 {
        return Vec::new();
    }

    let whole: Vec<u8> = buffer.drain(..end).collect();
    let whole = whole.strip_suffix(b"\n").unwrap_or(&whole);
    whole
        .split(|byte| *byte == b'\n')
        .map(|line| line.strip_suffix(b"\r").unwrap_or(line).to_vec())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `input` in two parts.
    fn lines(input: &[u8], split: usize, ends: LineEnds) -> Result<Vec<Vec<u8>>, Problem> {
        let mut lines = Vec::new();
        let mut deliver = |items: Items| {
            lines.extend(items.unwrap());
            true
        };
        read_lines(
            &mut input[..split].chain(&input[split..]),
            ends,
            16,
            &mut deliver,
        )?;
        Ok(lines)
    }

    #[test]
    fn every_way_to_save_and_read_a_text_gives_the_same_lines() {
        let text = "\u{feff}one\n\ntwö\r\na\rb";
        let little = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
        let big = Vec::from_iter(text.encode_utf16().flat_map(u16::to_be_bytes));

        for saved in [text.as_bytes(), &little, &big] {
            for split in 0..saved.len() {
                let expected = ["one", "", "twö", "a", "b"].map(str::as_bytes);
                assert_eq!(lines(saved, split, LineEnds::AlsoCr).unwrap(), expected);

                let expected = ["one", "", "twö", "a\rb"].map(str::as_bytes);
                assert_eq!(lines(saved, split, LineEnds::Lf).unwrap(), expected);
            }
        }
    }

    #[test]
    fn a_line_without_an_end_is_not_kept_forever() {
        assert_eq!(lines(&[b'a'; 17], 1, LineEnds::Lf), Err(too_long(16)));
    }
}
