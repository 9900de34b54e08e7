//! Runs the shell examples of the manual: every fenced block marked `console` in `README.md`,
//! `docs/start`, `docs/use` and `docs/operate`.
//!
//! The blocks of a page run in order, in one empty directory, with free ports in place of the
//! default ones.
//!
//! - `$ ` starts a command, which runs in a shell of its own. It goes on after a line that ends in
//!   a backslash, inside quotes, and over a here-document that ends with `EOF`.
//! - The lines below it must be lines of its output, in this order. The output may have more.
//!   `…` matches any text in a line, and several blanks count as one.
//! - It must succeed, or fail if it ends with `# fails`.
//! - If it ends with `# after a moment`, it is repeated until its output matches.
//! - If it ends with `&`, it is a server, which runs until the end of the page. The test waits for
//!   the lines below it, in any order.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::{PATIENCE, Scratch, Server, Starting, entries, free_port, stdout};

#[test]
fn the_examples_of_the_readme_run() {
    run_pages(&[root().join("README.md")]);
}

#[test]
fn the_examples_for_a_start_run() {
    run_pages(&pages_in("docs/start"));
}

#[test]
fn the_examples_for_users_run() {
    run_pages(&pages_in("docs/use"));
}

#[test]
fn the_examples_for_operators_run() {
    run_pages(&pages_in("docs/operate"));
}

#[test]
fn output_must_have_the_shown_lines_whole_and_in_order() {
    let output = "TOPIC    ID\nletters  3MdX\nparcels  zdeW\n";

    assert!(has_lines(output, &["TOPIC ID", "parcels …"]));
    assert!(has_lines(output, &["…ters 3…X"]));
    assert!(!has_lines(output, &["parcels …", "letters …"]));
    assert!(!has_lines(output, &["letters"]));
    assert!(!has_lines(output, &["letters …Y"]));
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

fn pages_in(folder: &str) -> Vec<PathBuf> {
    let mut pages = entries(root().join(folder));
    pages.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    pages
}

/// Runs the pages side by side, because they mostly wait.
fn run_pages(pages: &[PathBuf]) {
    let mut example_count = 0;
    thread::scope(|scope| {
        for page in pages {
            let text = fs::read_to_string(page).expect("the page can be read");
            let text = text.replace("cargo milena ", "milena ");
            let ports = Ports::free();
            let examples = examples_in(&ports.put_into(&text));
            example_count += examples.len();

            // A failure is reported with the name of its thread.
            let name = page.file_name().expect("a page has a name");
            thread::Builder::new()
                .name(name.to_string_lossy().into_owned())
                .spawn_scoped(scope, move || run_page(&examples, &ports))
                .expect("a thread starts");
        }
    });

    assert!(example_count > 0, "no console block in {pages:?}");
}

fn run_page(examples: &[Example], ports: &Ports) {
    let scratch = Scratch::new("manual");
    let mut servers = Vec::new();

    for example in examples {
        match example.command.strip_suffix(" &") {
            Some(command) => {
                let server = start_server(command, &example.shown, ports, scratch.path());
                servers.push(server);
            }
            None => run_to_its_end(example, ports, scratch.path()),
        }
    }
}

fn start_server(command: &str, shown: &[String], ports: &Ports, directory: &Path) -> Server {
    assert!(
        !shown.is_empty(),
        "show the line with which `{command}` says that it is ready"
    );

    // The server replaces its shell, so that it is the process that the test kills.
    let function = ports.shell_function(command, "exec");
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(format!("{function}\n{command}"));
    let mut server = Starting::of(in_directory(&mut shell, directory)).started();

    for pattern in shown {
        let beginning = pattern.split('…').next().unwrap_or_default();
        while !server.said.iter().any(|line| is_match(line, pattern)) {
            server.wait_for(beginning.trim());
        }
    }

    server
}

fn run_to_its_end(example: &Example, ports: &Ports, directory: &Path) {
    let Example { command, shown } = example;
    let must_fail = command.ends_with("# fails");
    let may_repeat = command.ends_with("# after a moment");

    let function = ports.shell_function(command, "command");
    let script = format!("exec 2>&1\n{function}\n{command}");
    let mut shell = Command::new("timeout");
    shell.args([&PATIENCE.as_secs().to_string(), "sh", "-c", &script]);
    in_directory(&mut shell, directory);

    let deadline = Instant::now() + PATIENCE;
    loop {
        let result = shell.output().expect("the shell runs");
        let output = stdout(&result);
        let has_failed = !result.status.success();
        if has_failed == must_fail && has_lines(&output, shown) {
            return;
        }

        assert!(
            may_repeat && Instant::now() < deadline,
            "$ {command}\nThe page shows:\n{}\nThe command ended with {} and printed:\n{output}",
            shown.join("\n"),
            result.status
        );
        thread::sleep(Duration::from_millis(100));
    }
}

fn in_directory<'a>(shell: &'a mut Command, directory: &Path) -> &'a mut Command {
    // Some services keep state under the home directory or that of temporary files.
    shell
        .current_dir(directory)
        .env("HOME", directory)
        .env("TMPDIR", directory)
        .env_remove("XDG_CONFIG_HOME")
        .env_remove("XDG_STATE_HOME")
        .env("BINARY", env!("CARGO_BIN_EXE_milena"))
        .stdin(Stdio::null())
}

/// A command of a page.
struct Example {
    command: String,
    /// The lines of its output that the page shows.
    shown: Vec<String>,
}

fn examples_in(page: &str) -> Vec<Example> {
    let mut examples: Vec<Example> = Vec::new();
    let mut is_in_block = false;

    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if line.starts_with("```") {
            is_in_block = line == "```console";
            continue;
        }
        if !is_in_block {
            continue;
        }

        if let Some(first_line) = line.strip_prefix("$ ") {
            let mut command = first_line.to_owned();
            while goes_on(&command) {
                command += "\n";
                command += lines.next().expect("a command ends before its page does");
            }
            examples.push(Example {
                command,
                shown: Vec::new(),
            });
        } else if !matches!(line.trim(), "" | "…") {
            let example = examples.last_mut().expect("a block starts with a command");
            example.shown.push(line.to_owned());
        }
    }

    examples
}

/// Whether the next line of the page still belongs to `command`.
fn goes_on(command: &str) -> bool {
    if command.contains("<<'EOF'") || command.contains("<<EOF") {
        return !command.ends_with("\nEOF");
    }

    let mut open_quote = None;
    let mut letters = command.chars();
    while let Some(letter) = letters.next() {
        match (open_quote, letter) {
            (None, '#') => return false,
            (None, '\'' | '"') => open_quote = Some(letter),
            (None | Some('"'), '\\') => {
                let escaped = letters.next();
                if escaped.is_none() {
                    return true;
                }
            }
            (Some(quote), _) if quote == letter => open_quote = None,
            _ => {}
        }
    }

    open_quote.is_some()
}

/// Whether `output` has a line for each of `patterns`, in their order.
fn has_lines(output: &str, patterns: &[impl AsRef<str>]) -> bool {
    let mut lines = output.lines();
    patterns
        .iter()
        .all(|pattern| lines.any(|line| is_match(line, pattern.as_ref())))
}

fn is_match(line: &str, pattern: &str) -> bool {
    let line = with_single_blanks(line);
    let pattern = with_single_blanks(pattern);

    let parts: Vec<&str> = pattern.split('…').collect();
    let [first, middle @ .., last] = parts.as_slice() else {
        return line == pattern;
    };

    let Some(mut rest) = line.strip_prefix(first) else {
        return false;
    };
    for part in middle {
        match rest.split_once(part) {
            Some((_, after)) => rest = after,
            None => return false,
        }
    }

    rest.ends_with(last)
}

fn with_single_blanks(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ")
}

/// The ports that a page gets in place of the default ones.
struct Ports {
    /// The first of three, for the nodes of `milena dev`.
    broker: u16,
    registry: u16,
    connect: u16,
    sql: u16,
}

impl Ports {
    fn free() -> Ports {
        Ports {
            broker: free_ports_of_a_cluster(),
            registry: free_port(),
            connect: free_port(),
            sql: free_port(),
        }
    }

    /// Replaces the default ports in the text of a page.
    fn put_into(&self, page: &str) -> String {
        let replacements = [
            (":9092", self.broker),
            (":9093", self.broker + 1),
            (":9094", self.broker + 2),
            (":8081", self.registry),
            (":8083", self.connect),
            (":8088", self.sql),
        ];

        let mut page = page.to_owned();
        for (default, port) in replacements {
            page = page.replace(default, &format!(":{port}"));
        }

        page
    }

    /// Defines `milena` for the shell that runs `command`. It starts the binary under test with
    /// the builtin `launcher`, and adds the addresses that `command` leaves to their defaults.
    fn shell_function(&self, command: &str, launcher: &str) -> String {
        let words: Vec<&str> = command.split([' ', '\n', '=', '(', ')', '|']).collect();

        let mut cases = String::new();
        for pair in words.windows(2) {
            if let ["milena", subcommand] = pair {
                let options = self.missing_options(subcommand, &words);
                if !options.is_empty() {
                    cases += &format!("{subcommand}) set -- \"$@\" {options};; ");
                }
            }
        }

        format!("milena() {{ case $1 in {cases}esac; {launcher} \"$BINARY\" \"$@\"; }}")
    }

    /// The options with addresses that `subcommand` needs, and that are not among `words`.
    fn missing_options(&self, subcommand: &str, words: &[&str]) -> String {
        let has = |names: &[&str]| names.iter().any(|name| words.contains(name));
        let unless_given = |names: &[&str], value: String| {
            if has(names) {
                String::new()
            } else {
                format!(" {} {value}", names[0])
            }
        };

        let address = |port: u16| format!("127.0.0.1:{port}");
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let listen = |port: u16| unless_given(&["--listen"], address(port));
        let bootstrap = unless_given(
            &["--bootstrap", "--bootstrap-server", "-b"],
            address(self.broker),
        );
        let registry = unless_given(&["--registry", "-r"], url(self.registry));
        let sql_server = unless_given(&["--server", "-s"], url(self.sql));
        let no_console = unless_given(
            &["--set", "--config", "--all"],
            "http.listeners=".to_owned(),
        );

        match subcommand {
            "serve" => no_console + &listen(self.broker),
            "dev" => no_console + &unless_given(&["--port"], self.broker.to_string()),
            "console" => bootstrap + &listen(0),
            "registry" => bootstrap + &listen(self.registry),
            "connect" => bootstrap + &listen(self.connect),
            "sql-server" => bootstrap + &listen(self.sql),
            "schema" => registry,
            "connector" => unless_given(&["--connect", "-c"], url(self.connect)),
            // With a server and no brokers, the server runs the queries too.
            "sql" if has(&["--server", "-s"]) => registry,
            "sql" => bootstrap + &registry + &sql_server,
            // `--registry` alone would switch decoding on.
            "consume" if has(&["--decode", "-d"]) => bootstrap + &registry,
            "acl" | "cluster" | "consume" | "group" | "produce" | "quota" | "streams" | "topic"
            | "txn" | "user" => bootstrap,
            _ => String::new(),
        }
    }
}

/// The first of three free ports in a row, with three more 1,000 above them, where `milena dev`
/// puts its controllers. They are above the ports of other tests and below the ephemeral range.
fn free_ports_of_a_cluster() -> u16 {
    const FIRST: u32 = 30_100;
    const CLUSTERS: u32 = 300;
    static CHOSEN: AtomicU32 = AtomicU32::new(0);

    // Parallel test programs start at different ports.
    let begin = std::process::id().wrapping_mul(16);
    for _ in 0..CLUSTERS {
        let cluster = begin.wrapping_add(CHOSEN.fetch_add(1, Ordering::Relaxed)) % CLUSTERS;
        let port = u16::try_from(FIRST + 3 * cluster).expect("the range is one of ports");

        let is_free = |distance: &u16| TcpListener::bind(("127.0.0.1", port + distance)).is_ok();
        if [0, 1, 2, 1_000, 1_001, 1_002].iter().all(is_free) {
            return port;
        }
    }

    panic!("no ports for a cluster are free");
}
