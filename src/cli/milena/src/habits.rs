//! Hints for people who type what kcat, rpk or Kafka's scripts would take. A hint only follows an
//! error of the parser, so no option changes its meaning.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue};

/// Our command (empty for any), the words that it does not know, and what to write instead.
#[rustfmt::skip]
const HINTS: &[(&str, &[&str], &str)] = &[
    ("", &["-P"], "use milena produce TOPIC"),
    ("", &["-C", "-G"], "use milena consume TOPIC"),
    ("", &["-L"], "use milena cluster brokers, or milena topic describe TOPIC"),
    ("", &["-Q"], "use milena topic offsets TOPIC --at TIME"),
    ("", &["--brokers", "--broker-list", "--zookeeper"], "name the brokers with -b HOST:PORT"),
    ("", &["-F", "--producer.config", "--consumer.config"], "name the file with --command-config"),
    ("", &["--producer-property", "--consumer-property"], "set a property with -X KEY=VALUE"),
    ("", &["security"], "use milena acl, or milena user"),
    ("start", &["start"], "use milena serve"),
    ("status", &["status"], "use milena doctor, or milena cluster brokers"),
    ("cluster", &["info", "metadata"], "use milena cluster brokers"),
    ("cluster", &["logdirs"], "use milena topic sizes"),
    ("cluster", &["quotas"], "use milena quota"),
    ("cluster heal", &["--execute", "--dry-run"], "it only shows the plan, unless you add --apply"),
    ("consume", &["-t", "--topic"], "the topic takes no option: milena consume TOPIC"),
    ("consume", &["--from-beginning"], "use --from beginning"),
    ("consume", &["--isolation-level"], "use --read-committed"),
    ("consume", &["--property", "-D"], r"choose what is printed with --format '%k %v\n'"),
    ("consume", &["-s", "--use-schema-registry"], "use --decode, --key-as or --value-as"),
    ("consume", &["-C", "-q", "-u"], "leave this option out"),
    ("group", &["seek", "--reset-offsets"], "use milena group reset GROUP --to POSITION"),
    ("group", &["--to-earliest", "--to-latest", "--to-offset", "--to-datetime"], "use --to POSITION"),
    ("group", &["--group"], "the group takes no option, as in milena group describe GROUP"),
    ("produce", &["-t", "--topic"], "the topic takes no option: milena produce TOPIC"),
    ("produce", &["-l"], "send the lines of a file with < FILE"),
    ("produce", &["--property", "-f", "--format"], "send keys with --key-separator, or use --json"),
    ("produce", &["--schema-id"], "use --encode, or --value-schema ID"),
    ("produce", &["-D"], "each line is a record; send values with line breaks with --json"),
    ("produce", &["-P"], "leave this option out"),
    ("registry", &["schema", "subject"], "use milena schema"),
    ("topic", &["produce"], "use milena produce TOPIC"),
    ("topic", &["consume"], "use milena consume TOPIC"),
    ("topic", &["trim-prefix", "truncate", "purge"], "use milena topic delete-records"),
    ("topic", &["alter-config", "--add-config"], "use milena topic alter TOPIC --set KEY=VALUE"),
    ("topic", &["-t", "--topic"], "the topic takes no option, as in milena topic describe TOPIC"),
    ("topic", &["--replicas"], "use --replication-factor"),
    ("topic create", &["--config"], "use --set KEY=VALUE"),
    ("topic alter", &["--partitions"], "use milena topic add-partitions TOPIC --total NUMBER"),
    ("topic alter", &["--config", "--delete-config"], "use --set KEY=VALUE, or --unset KEY"),
];

/// `error` with a hint in place of clap's guesses, if there is one for `arguments`.
pub fn with_hint(mut error: clap::Error, arguments: &[OsString]) -> clap::Error {
    let unknown = error
        .get(ContextKind::InvalidSubcommand)
        .or(error.get(ContextKind::InvalidArg));
    let Some(ContextValue::String(unknown)) = unknown else {
        return error;
    };

    // The rows of a command come after those for all commands, and win.
    let found = HINTS.iter().rfind(|(command, words, _)| {
        let mut typed = arguments.iter().skip(1);
        let applies = command
            .split_whitespace()
            .all(|word| typed.next().is_some_and(|given| given == word));
        applies && words.contains(&unknown.as_str())
    });
    if let Some(&(_, _, hint)) = found {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![hint.into()]),
        );
    }
    error
}
