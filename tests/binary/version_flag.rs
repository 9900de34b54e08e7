//! What `milena -V` and `milena --version` print.

use std::path::Path;
use std::process::Command;

use crate::support::{Run, milena};

const NAME_AND_VERSION: &str = concat!("milena ", env!("CARGO_PKG_VERSION"));

#[test]
fn only_the_long_flag_adds_the_commit_of_a_checkout() {
    let short = milena(&["-V"]).succeed();
    assert_eq!(short, format!("{NAME_AND_VERSION}\n"));

    let is_checkout = Command::new("git")
        .args(["--git-dir=.git", "rev-parse", "HEAD"])
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.."))
        .output()
        .is_ok_and(|output| output.status.success());

    let long = milena(&["--version"]).succeed();
    if is_checkout {
        let commit = long.split(['(', ')']).nth(1).expect("a commit is named");
        assert_eq!(long, format!("{NAME_AND_VERSION} ({commit})\n"));
        assert_eq!(commit.len(), 12);
        assert!(commit.bytes().all(|digit| digit.is_ascii_hexdigit()));
    } else {
        assert_eq!(long, short);
    }
}
