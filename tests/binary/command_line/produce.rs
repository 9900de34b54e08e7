//! `milena produce`: keys and named partitions.

use crate::support::session::Session;
use crate::support::{assert_contains, stderr};

#[test]
fn an_escaped_tab_separates_keys_and_a_line_without_one_is_reported() {
    let session = Session::new("tab");

    let output = session.run(
        &["produce", "letters", "-k", r"\t"],
        "\u{feff}a\t1\nb 2\nc\t3\t4\n".as_bytes(),
    );
    let said = stderr(&output);
    assert!(output.status.success(), "{said}");
    assert_contains(&said, "line 2 has no key separator");
    assert_contains(&said, "3 records acknowledged, 1 without a key");

    let read = session.succeed(
        &[
            "consume",
            "letters",
            "--from",
            "beginning",
            "--exit",
            "-k",
            r"\x3d",
        ],
        b"",
    );
    assert_eq!(read, "a=1\n=b 2\nc=3\t4\n");

    assert!(
        session
            .fail(&["produce", "letters", "-k", r"\n"])
            .contains("line end")
    );
}

#[test]
fn a_named_partition_creates_its_topic_and_one_that_does_not_exist_is_refused() {
    let session = Session::new("named-partition");

    session.succeed(&["produce", "fresh", "-p", "0"], b"hello\n");
    assert_eq!(
        session.succeed(&["consume", "fresh", "--from", "beginning", "--exit"], b""),
        "hello\n"
    );

    let output = session.run(&["produce", "fresh", "-p", "7"], b"hello\n");
    let said = stderr(&output);
    assert!(!output.status.success());
    assert_contains(&said, "topic fresh has no partition 7; its last is 0");
}
