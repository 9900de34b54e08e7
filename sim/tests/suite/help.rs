//! What `sim --help` and the help of each command say.

use std::process::Command;

/// The help of the command with these words, on a terminal of a fixed width and without colours.
fn help(words: &[&str]) -> String {
    let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
    sim.args(words)
        .arg("--help")
        .env("COLUMNS", "100")
        .env("NO_COLOR", "1");

    let output = sim.output().expect("the simulator's binary can be run");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).expect("help is text")
}

#[test]
fn the_help_of_every_command() {
    let overview = help(&[]);
    insta::assert_snapshot!("sim", overview);

    // The overview lists the commands, so a new one cannot go without a snapshot.
    let (_, listed) = overview
        .split_once("Commands:\n")
        .expect("the overview lists the commands");
    let names = listed
        .lines()
        .map(|line| line.split_whitespace().next().unwrap_or_default());
    for name in names.take_while(|name| *name != "help") {
        insta::assert_snapshot!(name, help(&[name]));
    }
}
