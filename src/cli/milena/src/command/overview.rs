//! The list of commands in `milena --help`, in groups. Clap has headings only for options.

use clap::Command;

/// Everyday tasks come first.
#[rustfmt::skip]
const GROUPS: &[(&str, &[&str])] = &[
    ("Every day", &["serve", "produce", "consume", "topic", "group"]),
    ("Work with data", &["sql", "connector", "schema", "streams"]),
    ("Find problems", &["doctor", "explain", "bench", "probe"]),
    ("Operate a cluster", &["cluster", "txn", "user", "acl", "quota", "backup", "mirror", "migrate"]),
    ("Run other servers", &["dev", "test-broker", "registry", "connect", "sql-server", "console"]),
    ("Set up", &["format", "random-uuid", "profile", "completions", "man"]),
];

/// `milena` with its commands in groups. A build without some of them leaves those out.
pub fn with_groups(milena: Command) -> Command {
    let heading = *milena.get_styles().get_header();
    let literal = *milena.get_styles().get_literal();

    let mut template = "{about}\n\n{usage-heading} {usage}\n\n".to_owned();
    for (title, names) in GROUPS {
        let mut rows = String::new();
        for command in names.iter().filter_map(|name| milena.find_subcommand(name)) {
            let name = command.get_name();
            let about = command.get_about().expect("a command says what it does");
            rows += &format!("  {literal}{name:<13}{literal:#}{about}\n");
        }

        if !rows.is_empty() {
            template += &format!("{heading}{title}:{heading:#}\n{rows}\n");
        }
    }

    template += &format!("{heading}Options:{heading:#}\n{{options}}{{after-help}}");
    milena.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn each_visible_command_is_in_one_group() {
        for command in crate::command::Cli::command().get_subcommands() {
            let name = command.get_name();
            let groups = super::GROUPS
                .iter()
                .filter(|(_, names)| names.contains(&name));
            assert_eq!(
                groups.count(),
                usize::from(!command.is_hide_set()),
                "{name}"
            );
        }
    }
}
