//! Lets the options of a connection stand before a command, as in `milena -b HOST:PORT topic list`.
//!
//! They are moved behind the command's name, where clap expects them. Clap's global options would
//! also be offered and accepted by commands that cannot use them, such as `serve`.

use std::ffi::OsString;

/// Each of them takes one value.
const CONNECTION_OPTIONS: [&str; 11] = [
    "-b",
    "--bootstrap",
    "--bootstrap-server",
    "--profile",
    "--command-config",
    "-X",
    "--registry",
    "--connect",
    "--server",
    "--ca-file",
    "--user",
];

/// `arguments`, which start with the program's name, in the order that `root` can parse.
pub fn reorder(root: &clap::Command, arguments: Vec<OsString>) -> Vec<OsString> {
    let mut names = Vec::from_iter(arguments.first().cloned());
    let mut options = Vec::new();
    let mut rest = arguments.get(1..).unwrap_or_default();

    let mut command = root;
    while command.has_subcommands()
        && let Some(word) = rest.first().and_then(|word| word.to_str())
    {
        if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
            names.push(rest[0].clone());
            rest = &rest[1..];
        } else if let Some(length) = option_length(word)
            && let Some((option, after)) = rest.split_at_checked(length)
        {
            options.extend_from_slice(option);
            rest = after;
        } else {
            break;
        }
    }

    // For `quota`, `--user` says whom to limit. A login must not turn into that.
    let is_quota = names.get(1).is_some_and(|name| name == "quota");
    let is_user = |option: &OsString| option.to_string_lossy().starts_with("--user");
    if is_quota && options.iter().any(is_user) {
        return arguments;
    }

    [names.as_slice(), options.as_slice(), rest].concat()
}

/// The number of arguments of the option that starts with `word`, if it is one of a connection.
fn option_length(word: &str) -> Option<usize> {
    if CONNECTION_OPTIONS.contains(&word) {
        return Some(2);
    }

    let name = word.split_once('=').map_or(word, |(name, _)| name);
    let has_attached_value = word.starts_with("-b") || word.starts_with("-X");
    (CONNECTION_OPTIONS.contains(&name) || has_attached_value).then_some(1)
}

#[cfg(test)]
mod tests {
    use clap::Command;

    use super::*;

    #[test]
    fn options_of_a_connection_move_behind_the_command() {
        let root = Command::new("m")
            .subcommand(Command::new("topic").subcommand(Command::new("list")))
            .subcommand(Command::new("quota").subcommand(Command::new("set")))
            .subcommand(Command::new("consume"));

        for (given, expected) in [
            ("m -b a:1 topic list --json", "m topic list -b a:1 --json"),
            ("m topic --profile=p list", "m topic list --profile=p"),
            ("m --profile topic consume t", "m consume --profile topic t"),
            ("m -ba:1 consume -- -b", "m consume -ba:1 -- -b"),
            ("m --user ann quota set", "m --user ann quota set"),
            ("m -b", "m -b"),
        ] {
            let words = given.split(' ').map(OsString::from).collect();
            assert_eq!(reorder(&root, words).join(" ".as_ref()), expected);
        }
    }
}
