//! What `sim --help`, the help of each command and the generated pages say.

use crate::support::sim;

#[test]
fn the_help_of_every_command() {
    let overview = sim(&["--help"], 0);
    insta::assert_snapshot!("sim", overview);

    // The overview lists the commands, so a new one cannot go without a snapshot.
    let (_, listed) = overview
        .split_once("Commands:\n")
        .expect("the overview lists the commands");
    let names = listed
        .lines()
        .map(|line| line.split_whitespace().next().unwrap_or_default());
    for name in names.take_while(|name| *name != "help") {
        insta::assert_snapshot!(name, sim(&[name, "--help"], 0));
    }
}

#[test]
fn the_generated_pages_are_up_to_date() {
    sim(&["oracles", "--check"], 0);
}
