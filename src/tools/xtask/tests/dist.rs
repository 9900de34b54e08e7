//! `cargo xtask dist` as a process. `tests/proofs/dist` has the tests of its packages.

use std::fs;
use std::process::Command;

#[test]
fn a_file_that_is_no_program_of_the_platform_is_not_packed() {
    let root = std::env::temp_dir().join(format!("milena-xtask-dist-{}", std::process::id()));
    fs::create_dir_all(&root).unwrap();
    fs::write(root.join("milena"), "#!/bin/sh\n").unwrap();

    let ended = Command::new(env!("CARGO_BIN_EXE_xtask"))
        .args(["dist", "aarch64-linux=."])
        .current_dir(&root)
        .env("CARGO_MANIFEST_DIR", root.join("src/tools/xtask"))
        .env("SOURCE_DATE_EPOCH", "1")
        .output()
        .unwrap();

    assert!(!ended.status.success());
    assert_eq!(
        String::from_utf8_lossy(&ended.stderr),
        "./milena is not a program for aarch64-linux\n"
    );
    assert!(!root.join("target/dist").exists());
    fs::remove_dir_all(root).unwrap();
}
