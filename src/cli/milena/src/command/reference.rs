//! Generates `docs/reference/commands.md` from the help of every command.

#![allow(
    clippy::disallowed_methods,
    reason = "the test reads and writes a page of the manual"
)]

use clap::CommandFactory;

use super::Cli;

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../../docs/reference/commands.md"
);
const MARK: &str =
    "<!-- The rest is generated: UPDATE_DOCS=1 cargo test -p milena --bin milena reference -->\n";

#[test]
fn the_page_of_commands_is_current() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARK).unwrap();
    let current = [introduction, MARK, &generate()].concat();

    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(PAGE, current).unwrap();
    } else {
        assert!(
            page == current,
            "docs/reference/commands.md is out of date: {MARK}"
        );
    }
}

/// A table of the commands, and then a section for each.
fn generate() -> String {
    let mut milena = Cli::command().term_width(100);
    milena.build();

    let mut index = String::from("\n| command | purpose |\n| --- | --- |\n");
    let mut sections = String::new();
    for command in subcommands(&mut milena) {
        let name = command.get_name();
        let purpose = command.get_about().unwrap();
        index += &format!("| [`{name}`](#milena-{name}) | {purpose} |\n");

        append_section(command, "##", &mut sections);
    }

    index + &without_repeated_options(&sections)
}

/// Describes the options for connecting once, and only names them in each command.
fn without_repeated_options(sections: &str) -> String {
    let (_, example) = sections.split_once("### milena topic list").unwrap();
    let start_of = |flag| example.find(flag).unwrap();
    let bootstrap = &example[start_of("  -b, ")..start_of("      --command-config")];
    let login = &example[start_of("      --command-config")..start_of("\n  -h, ")];

    let shortened = sections
        .replace(bootstrap, "  -b, --bootstrap <HOST:PORT>\n\n")
        .replace(login, "      --command-config, --profile, -X\n")
        .replace("\n\n  -h, --help\n          Print help\n", "\n");
    format!("\n## Options for connecting\n\n```text\n{bootstrap}{login}```\n{shortened}")
}

/// Appends the help of `command`, and then that of each command below it.
fn append_section(command: &mut clap::Command, heading: &str, text: &mut String) {
    let help = command.render_long_help().to_string();
    let name = command.get_bin_name().unwrap();

    *text += &format!("\n{heading} {name}\n\n```text\n");
    for line in help.trim_end().lines() {
        *text += line.trim_end();
        *text += "\n";
    }
    *text += "```\n";

    for subcommand in subcommands(command) {
        append_section(subcommand, &format!("{heading}#"), text);
    }
}

/// The commands below `command`, without hidden ones and the `help` that clap adds.
fn subcommands(command: &mut clap::Command) -> impl Iterator<Item = &mut clap::Command> {
    command
        .get_subcommands_mut()
        .filter(|subcommand| subcommand.get_name() != "help" && !subcommand.is_hide_set())
}
