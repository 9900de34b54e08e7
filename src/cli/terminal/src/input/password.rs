//! Reads a password from a terminal, from standard input or from a file. It never comes from an
//! argument, which other users of the machine can see.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line reads its input"
)]

use std::io::{self, IsTerminal, Read, Write};
use std::process::Command;

use super::text;
use crate::Problem;

const BYTES_MAX: u64 = 4096;

/// Whether standard input is a terminal.
pub fn can_prompt() -> bool {
    io::stdin().is_terminal()
}

/// Asks at the terminal, which does not show what is typed.
pub fn prompt(question: &str) -> Result<String, Problem> {
    let stty = |mode| {
        Command::new("stty")
            .arg(mode)
            .status()
            .is_ok_and(|status| status.success())
    };
    if !stty("-echo") {
        return Err(
            "cannot hide the password, because `stty` fails: use a file or a pipe".to_owned(),
        );
    }

    let _ = write!(io::stderr(), "{question}");
    let mut line = String::new();
    let read = io::stdin().read_line(&mut line);
    stty("echo");

    let _ = writeln!(io::stderr());
    read.map_err(|error| format!("standard input: {error}"))?;
    one_line(line.as_bytes())
}

/// A new password: the content of `file`, or of standard input, or what is typed twice at a
/// terminal.
pub fn new(file: Option<&str>) -> Result<String, Problem> {
    if matches!(file, None | Some("-")) && can_prompt() {
        let password = prompt("Password: ")?;
        if prompt("The same again: ")? != password {
            return Err("the passwords differ".to_owned());
        }
        return Ok(password);
    }

    let mut bytes = Vec::new();
    let read = match file {
        None | Some("-") => io::stdin().take(BYTES_MAX + 1).read_to_end(&mut bytes),
        Some(path) => std::fs::File::open(path)
            .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes)),
    };
    read.map_err(|error| format!("{}: {error}", file.unwrap_or("standard input")))?;
    one_line(&bytes)
}

/// Line ends after the password are not part of it; spaces are.
fn one_line(bytes: &[u8]) -> Result<String, Problem> {
    if bytes.len() as u64 > BYTES_MAX {
        return Err(format!("the password has more than {BYTES_MAX} bytes"));
    }

    let text = text::decode(bytes).ok_or("the password is not UTF-8")?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err("the password is empty".to_owned()),
        password if password.contains(char::is_control) => {
            Err("the password must be one line without control characters".to_owned())
        }
        password => Ok(password.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_one_line_as_editors_save_it() {
        assert_eq!(
            one_line(b"\xef\xbb\xbf s\xc3\xa9cret \r\n").unwrap(),
            " sécret "
        );
        assert_eq!(one_line(b"\xff\xfea\0b\0\r\0\n\0").unwrap(), "ab");
        for wrong in [&b"\n"[..], b"one\ntwo", b"\xff", &[b'a'; 4097]] {
            assert!(one_line(wrong).is_err());
        }
    }
}
