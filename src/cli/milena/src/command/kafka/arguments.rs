//! Reads a command line with the habits of Kafka's parsers.

use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::ExitCode;

use clap::{Arg, ArgAction, ArgMatches, Command};
use milena_terminal::output;

/// Scripts compare the first word with releases of Kafka.
const VERSION: &str = concat!("4.4.0 (Milena ", env!("CARGO_PKG_VERSION"), ")");

/// The words that belong to no flag.
const STRAY: &str = "stray";

/// The name under which the binary was called, without `.sh`.
pub fn program_name(path: &OsStr) -> Option<&str> {
    let name = Path::new(path).file_name()?.to_str()?;
    Some(name.strip_suffix(".sh").unwrap_or(name))
}

/// Parses the `arguments` of the tool `name`, or prints help or an error and returns the exit code.
pub fn parse(tools: Command, name: &str, arguments: &[OsString]) -> Result<ArgMatches, ExitCode> {
    let tool = tools.find_subcommand(name).expect("the tool exists");
    // Kafka has a strict parser for the tools with subcommands, and a lenient one for the others.
    let is_lenient = !tool.has_subcommands();

    let mut line = vec![OsString::from(name)];
    for word in arguments {
        let word = with_two_dashes(tool, word);
        if name == "kafka-configs" && word == "--entity-default" {
            // Names and defaults are paired with types by their order, so they form one list.
            line.push("--entity-name=".into());
        } else {
            line.push(word);
        }
    }

    let has_version = is_lenient || name == "kafka-transactions";
    if has_version && line.iter().any(|word| word == "--version") {
        output::line(VERSION);
        return Err(ExitCode::SUCCESS);
    }
    if line.iter().any(|word| flag_of(word) == "--zookeeper") {
        output::progress(format_args!(
            "{name}: --zookeeper is not supported: write --bootstrap-server with a broker's address"
        ));
        return Err(ExitCode::FAILURE);
    }

    // The strict parser takes a unique start of a flag for the flag. The rate test uses it too.
    let takes_prefixes = !is_lenient || name == "kafka-producer-perf-test";
    let tools = tools.infer_long_args(takes_prefixes);
    let tools = if is_lenient {
        tools.mut_subcommand(name, lenient)
    } else {
        tools
    };
    let matches = tools.try_get_matches_from(line).map_err(|error| {
        let _ = error.print();
        // The lenient parser fails after its help, too.
        ExitCode::from(u8::from(is_lenient || error.use_stderr()))
    })?;

    // The words are not shown: one may be the rest of a password.
    let of_tool = matches.subcommand_matches(name);
    if is_lenient && of_tool.is_some_and(|found| found.contains_id(STRAY)) {
        output::progress(format_args!("{name}: words without a flag are ignored"));
    }
    Ok(matches)
}

/// Health checks that run without a shell often end in `|| exit 1`, and Kafka lets them pass.
fn lenient(tool: Command) -> Command {
    let tool = tool.mut_args(|flag| {
        let takes_values = flag.get_action().takes_values();
        flag.allow_negative_numbers(takes_values)
    });
    tool.arg(Arg::new(STRAY).action(ArgAction::Append).hide(true))
}

/// `-list` means `--list`.
fn with_two_dashes(tool: &Command, word: &OsStr) -> OsString {
    let mut known = tool.get_arguments().filter_map(Arg::get_long);
    let name = flag_of(word).strip_prefix('-');
    if known.any(|long| Some(long) == name) {
        return OsString::from_iter([OsStr::new("-"), word]);
    }
    word.to_owned()
}

fn flag_of(word: &OsStr) -> &str {
    let text = word.to_str().unwrap_or_default();
    text.split_once('=').map_or(text, |(flag, _)| flag)
}
