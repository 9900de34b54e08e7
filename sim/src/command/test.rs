//! `test`: runs a program under faults, and says what it gets wrong.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use milena_config::Setting;

use super::serve::{setting, topic};
use crate::serve::{
    InputOption, Login, Promise, SchemaOption, StrikeOption, TestOptions, TestResult, TopicOption,
};

/// The exit status if the program could not be judged.
const UNJUDGED: i32 = 2;
const SPAN_MAX: Duration = Duration::from_secs(24 * 3_600);

const EXAMPLES: &str = "\
The program finds its brokers in $KAFKA_BOOTSTRAP_SERVERS, or in place of an argument {bootstrap}.
$MILENA_ROUND_DIR, or {dir}, is a new folder in each round.

Exit status: 0 without a finding, 1 with one, 2 if the program could not be judged.

Examples:
  milena-sim test --input orders -- python3 invoices.py
  milena-sim test --input orders=orders.jsonl --promise exactly-once,order -- java -jar app.jar
  milena-sim test --input orders --query 'cat {dir}/sent' -- ./mailer -b {bootstrap} -o {dir}/sent";

/// Run your Kafka application under faults, and find what it loses, duplicates or reorders
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Test {
    /// Feed a topic with the lines of a file, or with 60 orders in JSON. May be repeated.
    #[arg(long = "input", value_name = "TOPIC[=FILE]")]
    inputs: Vec<InputOption>,
    /// Register an .avsc, .proto or .json file. TOPIC-value and TOPIC-key encode the input.
    #[arg(long = "schema", value_name = "SUBJECT[=FILE]")]
    schemas: Vec<SchemaOption>,
    /// A shell command that calls the program at {port}, and prints the id of each accepted call.
    #[arg(long, value_name = "SCRIPT")]
    drive: Option<String>,
    /// A topic with results. May be repeated [default, without a script: all that it writes to].
    #[arg(long = "output", value_name = "TOPIC")]
    outputs: Vec<String>,
    /// What must hold: at-least-once, exactly-once, order, no-gaps, every-input.
    #[arg(
        long = "promise",
        value_name = "LIST",
        value_delimiter = ',',
        default_value = "at-least-once"
    )]
    promises: Vec<Promise>,
    /// JSON fields and headers that differ in each run, or @key, @value, @headers.
    #[arg(long = "ignore", value_name = "LIST", value_delimiter = ',')]
    ignored: Vec<String>,
    /// A shell command that prints results outside Kafka, one on each line.
    #[arg(long, value_name = "SCRIPT")]
    query: Option<String>,
    /// A shell command that succeeds if the results are right.
    #[arg(long, value_name = "SCRIPT")]
    check: Option<String>,
    /// A shell command that runs before each round, such as one that empties a table.
    #[arg(long, value_name = "SCRIPT")]
    setup: Option<String>,
    /// How many copies of the program run at once. With 2, it is also scaled up and down.
    #[arg(long, value_name = "N", default_value_t = 1)]
    copies: u16,
    /// The folder for logs, pages and junit.xml.
    #[arg(long, value_name = "FOLDER", default_value = "milena-test")]
    out: PathBuf,

    /// The number of rounds [default: one for each fault].
    #[arg(long, value_name = "N", help_heading = "Rounds")]
    rounds: Option<usize>,
    /// Run only this round, after the quiet runs.
    #[arg(long, value_name = "N", help_heading = "Rounds")]
    round: Option<usize>,
    /// Run only this fault, at this place, as a finding names it.
    #[arg(long, value_name = "FAULT[:TOPIC][:PLACE]", help_heading = "Rounds")]
    strike: Option<StrikeOption>,
    /// Try only these faults.
    #[arg(
        long,
        value_name = "LIST",
        value_delimiter = ',',
        help_heading = "Rounds"
    )]
    only: Vec<String>,
    /// Leave out these faults.
    #[arg(
        long,
        value_name = "LIST",
        value_delimiter = ',',
        help_heading = "Rounds"
    )]
    skip: Vec<String>,
    /// Go on after a finding.
    #[arg(long, help_heading = "Rounds")]
    keep_going: bool,
    /// How long after its last commit the program may still give results.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = span, help_heading = "Rounds")]
    settle: Duration,
    /// How long the program may make no progress.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = span, help_heading = "Rounds")]
    patience: Duration,

    /// Create a topic. Inputs and outputs otherwise have 3 partitions. May be repeated.
    #[arg(long = "topic", value_name = "NAME[:PARTITIONS]", value_parser = topic, help_heading = "Cluster")]
    topics: Vec<TopicOption>,
    /// A setting of all nodes. May be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting, help_heading = "Cluster")]
    settings: Vec<Setting>,
    /// The port of the first of three nodes, for a program with a fixed address.
    #[arg(long, help_heading = "Cluster")]
    port: Option<u16>,
    /// Start a Schema Registry, which is at $SCHEMA_REGISTRY_URL.
    #[arg(long, value_name = "PORT", num_args = 0..=1, default_missing_value = "0", help_heading = "Cluster")]
    registry: Option<u16>,
    /// Let clients log in with SASL/PLAIN.
    #[arg(long, value_name = "USER:PASSWORD", help_heading = "Cluster")]
    sasl: Option<Login>,

    /// The program and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

/// Returns whether the program has passed. Ends the process if it could not be judged.
pub(super) fn test(test: Test) -> bool {
    let mut options = TestOptions::default();
    options.command = test.command;
    options.copies = test.copies;
    options.inputs = test.inputs;
    options.schemas = test.schemas;
    options.drive = test.drive;
    options.outputs = test.outputs;
    options.promises = test.promises;
    options.ignored = test.ignored;
    options.setup = test.setup;
    options.query = test.query;
    options.check = test.check;
    options.folder = test.out;
    options.command_line = std::env::args_os().collect();

    options.rounds = test.rounds;
    options.round = test.round;
    options.strike = test.strike;
    options.only = test.only;
    options.skipped = test.skip;
    options.keeps_going = test.keep_going;
    options.settle = test.settle;
    options.patience = test.patience;

    options.topics = test.topics;
    options.settings = test.settings;
    options.port = test.port.unwrap_or(0);
    options.extras.registry_port = test.registry;
    options.extras.login = test.sasl;

    match crate::serve::test(options, |line| say!("{line}")) {
        Ok(TestResult::Passed) => return true,
        Ok(TestResult::Found) => return false,
        Ok(_) => {}
        Err(problem) => eprintln!("error: {problem}"),
    }
    std::process::exit(UNJUDGED)
}

fn span(text: &str) -> Result<Duration, &'static str> {
    let span = milena_sim_cluster::span::span(text).filter(|span| *span <= SPAN_MAX);
    span.ok_or("expected a time of at most 24h, such as 5s or 2m")
}
