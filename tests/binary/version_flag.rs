//! What `milena -V` and `milena --version` print.

use std::path::Path;
use std::process::Command;

const NAME_AND_VERSION: &str = concat!("milena ", env!("CARGO_PKG_VERSION"));

fn printed(flag: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_milena"))
        .arg(flag)
        .output()
        .expect("milena starts");
    assert!(output.status.success());
    String::from_utf8(output.stdout).expect("the output is text")
}

#[test]
fn only_the_long_flag_adds_the_commit_of_a_checkout() {
    let short = printed("-V");
    assert_eq!(short, format!("{NAME_AND_VERSION}\n"));

    let is_checkout = Command::new("git")
        .args(["--git-dir=.git", "rev-parse", "HEAD"])
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.."))
        .output()
        .is_ok_and(|output| output.status.success());

    let long = printed("--version");
    if is_checkout {
        let commit = long.split(['(', ')']).nth(1).expect("a commit is named");
        assert_eq!(long, format!("{NAME_AND_VERSION} ({commit})\n"));
        assert_eq!(commit.len(), 12);
        assert!(commit.bytes().all(|digit| digit.is_ascii_hexdigit()));
    } else {
        assert_eq!(long, short);
    }
}
