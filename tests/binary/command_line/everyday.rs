//! The twenty tasks of `docs/use/command-line.md`, and what bad input gets.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::support::session::Session;
use crate::support::{PATIENCE, Run, Scratch, free_port};

/// A user's shell, whose current profile names a server with a registry.
struct Shell {
    session: Session,
    home: Scratch,
}

impl Shell {
    fn new(name: &str) -> Shell {
        let settings = [
            "--set=http.listeners=registry://127.0.0.1:0",
            "--set=group.initial.rebalance.delay.ms=0",
            "--set=auto.create.topics.enable=false",
        ];
        let mut session = Session::with(name, &settings);
        let registry = crate::registry::registry_of(&mut session.server);
        let home = Scratch::new(&format!("{name}-home"));

        let shell = Shell { session, home };
        shell.succeed(&format!(
            "milena profile create test -b $BROKER -r {registry} && milena profile use test"
        ));
        shell
    }

    /// The exit code, standard output and standard error of `script`.
    fn run(&self, script: &str) -> (Option<i32>, String, String) {
        let function = format!(
            "milena() {{ timeout {} \"$BINARY\" \"$@\"; }}",
            PATIENCE.as_secs()
        );
        let output = Command::new("sh")
            .args(["-c", &format!("{function}\n{script}")])
            .current_dir(self.home.path())
            .env("XDG_CONFIG_HOME", self.home.path())
            .env("BINARY", env!("CARGO_BIN_EXE_milena"))
            .env("BROKER", &self.session.server.address)
            .env_remove("MILENA_PROFILE")
            .env_remove("MILENA_COMMAND_CONFIG")
            .feed("");

        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (
            output.status.code(),
            text(&output.stdout),
            text(&output.stderr),
        )
    }

    fn succeed(&self, script: &str) -> String {
        let (code, printed, said) = self.run(script);
        assert_eq!(code, Some(0), "{script}: {said}");
        printed
    }
}

const PREPARATION: &str = r#"set -e
for topic in log files state orders; do milena topic create $topic; done
milena topic create dated --set retention.ms=-1
printf 'x\ny' > a.bin
printf z > b.bin
echo '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}' > order.avsc
milena schema register orders-value order.avsc
for day in 1 2 3; do echo "{\"value\":\"day$day\",\"timestamp\":\"2026-01-0$day\"}"; done > days"#;

/// Each task: the command whose help has it, a word to look for there, a script, and its output.
const TASKS: [(&str, &str, &str, &str); 20] = [
    (
        "produce",
        "compression",
        "seq 3 | milena produce log -z snappy",
        "",
    ),
    (
        "produce",
        "one record for each file",
        "milena produce files --file a.bin b.bin",
        "",
    ),
    (
        "produce",
        "header",
        "echo ann:1 | milena produce state -k : -H v=2 -H null -H empty=",
        "",
    ),
    (
        "produce",
        "tombstone",
        "echo ann: | milena produce state -k : --tombstones",
        "",
    ),
    (
        "produce",
        "JSON object",
        "milena produce dated --json < days",
        "",
    ),
    (
        "produce",
        "schema",
        r#"printf '{"id":7}\r\n\r\n' | milena produce orders --encode"#,
        "",
    ),
    (
        "consume",
        "earliest",
        "milena consume files --from earliest --exit",
        "x\ny\nz\n",
    ),
    ("consume", "last N", "milena consume log --last 2", "2\n3\n"),
    (
        "consume",
        "--until",
        "milena consume dated --from 2026-01-02 --until 2026-01-03",
        "day2\n",
    ),
    (
        "consume",
        "format string",
        r"milena consume state --last 2 --format '%t[%p]@%o %k %S %h\n'",
        "state[0]@0 ann 1 v=2,null,empty=\nstate[0]@1 ann -1 \n",
    ),
    (
        "consume",
        "JSON object",
        "milena consume dated --last 1 --json",
        "{\"headers\":[],\"key\":null,\"offset\":2,\"partition\":0,\"timestamp\":1767398400000,\
         \"value\":\"day3\"}\n",
    ),
    (
        "consume",
        "Avro",
        "milena consume orders --last 1 --decode",
        "{\"id\":7}\n",
    ),
    (
        "consume",
        "group",
        "milena consume log dated --group readers --from beginning --exit | sort",
        "1\n2\n3\nday1\nday2\nday3\n",
    ),
    (
        "cluster",
        "addresses",
        "milena -b $BROKER cluster brokers | grep -c \"^1 *$BROKER .*running\"",
        "1\n",
    ),
    (
        "topic",
        "offsets at a time",
        "milena topic offsets dated --at 2026-01-02 | awk '{print $3, $4, $5}'",
        "START END AT\n0 3 1\n",
    ),
    (
        "topic",
        "size",
        r#"milena topic sizes orders --json | grep -c '"bytes":[1-9]'"#,
        "1\n",
    ),
    (
        "topic",
        "Add partitions",
        "milena topic add-partitions files --count 2",
        "files has 3 partitions\n",
    ),
    (
        "topic",
        "Delete the records",
        "milena topic delete-records dated --before 2026-01-03",
        "dated-0 starts at offset 2\n",
    ),
    (
        "quota",
        "--user",
        "milena quota set --user ann producer_byte_rate=1024",
        "altered the quotas of user ann\n",
    ),
    (
        "profile",
        "login",
        "echo s3cret | milena profile create prod -b kafka.invalid:9093 --tls --user ann > out",
        "",
    ),
];

#[test]
fn each_everyday_task_is_one_command_that_the_help_names() {
    let shell = Shell::new("everyday");
    shell.succeed(PREPARATION);

    for (command, word, script, expected) in TASKS {
        let help = shell.succeed(&format!("milena {command} --help"));
        let help = Vec::from_iter(help.split_whitespace()).join(" ");
        assert!(help.contains(word), "{word}: {help}");

        assert_eq!(shell.succeed(script), expected, "{script}");
    }

    let quotas = shell.succeed("milena quota list --json");
    assert_eq!(
        quotas,
        "[{\"entity\":{\"user\":\"ann\"},\"limit\":1024.0,\"quota\":\"producer_byte_rate\"}]\n"
    );

    let shown = shell.succeed("milena profile show prod");
    assert!(
        shown.contains("SASL_SSL") && !shown.contains("s3cret"),
        "{shown}"
    );
    let file = shell.home.path().join("milena/profiles/prod.properties");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);

    // The login of the current profile does not go to another address.
    shell.succeed("milena profile use prod && milena topic list -b $BROKER");
}

#[test]
fn bad_input_gets_its_cause_and_says_what_was_sent() {
    let shell = Shell::new("bad-input");
    shell.succeed("milena topic create t --partitions 2");

    let unreachable = format!("milena topic list -b 127.0.0.1:{}", free_port());
    for (script, expected) in [
        (
            r#"printf '{"value":"a"}\r\n{"value":\n{"value":"c"}' | milena produce t --json"#,
            "line 2: it is not one JSON value: expected a value at byte 10; 1 record acknowledged",
        ),
        (
            r#"echo '{"key":"a"}' | milena produce t --json"#,
            "it has no value",
        ),
        ("echo 1 | milena produce t --encode", "no schema t-value"),
        (
            "echo a | milena produce missing",
            "milena topic create missing",
        ),
        (
            "milena consume t --last 1 > /dev/full",
            "output is incomplete",
        ),
        ("milena consume t missing", "the topic does not exist"),
        ("milena consume t --from 2026-02-30", "a time such as"),
        ("milena consume t --from 1h --until 2h", "must be later"),
        ("milena consume t --format %q", "%q is no field"),
        ("milena topic delete-records t --before 1", "--partition"),
        ("milena --profile missing topic list", "there is no profile"),
        (&unreachable, "start a broker with milena serve"),
    ] {
        let (code, _, said) = shell.run(script);
        assert!(
            matches!(code, Some(1 | 2)) && said.contains(expected),
            "{script}: {said}"
        );
    }

    assert_eq!(shell.succeed("milena consume t --last 5"), "a\n");
}

#[test]
fn an_address_may_be_pasted_with_its_protocol() {
    let shell = Shell::new("pasted-address");
    shell.succeed("milena topic create orders -b PLAINTEXT://$BROKER");
    assert!(shell.succeed("milena topic list").contains("orders"));
}
