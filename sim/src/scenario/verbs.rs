//! The commands of scenarios: how each is written, what it does, and its arguments. A scenario with
//! an unknown command or argument is rejected before it runs.

use std::fmt::Write;
use std::future::Future;
use std::pin::Pin;

use super::checks::Check;
use super::cluster::{Output, ScenarioCluster, partition};
use super::words::{Command, SyntaxError, span};
use super::{applications, clients, faults, groups, inspect, nodes, replicas, transactions};
use crate::fault::{Op, Way};
use crate::plan::nearest;
use crate::plan::typed::Argument;

/// The form of an argument.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Form {
    Any,
    Partition,
    /// `quotes-0@7`.
    Record,
    Number,
    UpTo(u64),
    Span,
    OneOf(&'static [&'static str]),
}

type Acting<'a> = Pin<Box<dyn Future<Output = Output> + 'a>>;

/// A command.
struct Verb {
    name: &'static str,
    /// Its arguments, for the help text.
    takes: &'static str,
    what: &'static str,
    /// Its words. `least` of them are required, and the last may be repeated if `repeats`.
    words: &'static [Form],
    least: usize,
    repeats: bool,
    keys: &'static [(&'static str, Form)],
    /// Whether it takes any `some.property=value`.
    properties: bool,
    act: for<'a> fn(&'a mut ScenarioCluster, &'a Command) -> Acting<'a>,
}

/// The command `world` without its key, and the defaults for all other commands.
const BASE: Verb = Verb {
    name: "world",
    takes: "seed=N",
    what: "the seed of the run, before anything else",
    words: &[],
    least: 0,
    repeats: false,
    keys: &[],
    properties: false,
    act: |_, _| Box::pin(async { Ok(String::new()) }),
};
/// The defaults for a command whose word is a name, such as that of a node.
const WITH_NAME: Verb = Verb {
    words: &[Form::Any],
    least: 1,
    ..BASE
};
const SHOWN: &[&str] = &[
    "log",
    "files",
    "high-watermark",
    "producers",
    "replicas",
    "metadata",
    "quorum",
    "group",
    "transaction",
    "trail",
];
const EXPECTED: &[&str] = &[
    "high-watermark",
    "log-start",
    "records",
    "leader",
    "serves",
    "down",
    "no-loss",
    "no-duplicates",
    "in-order",
    "at-least-once",
    "exactly-once",
    "no-aborted-reads",
    "progress",
];
/// Those of classic groups, and those of the coordinator (KIP-848).
const ASSIGNORS: &[&str] = &[
    "range",
    "roundrobin",
    "cooperative-sticky",
    "server-uniform",
    "server-range",
];

const VERBS: &[Verb] = &[
    Verb {
        keys: &[("seed", Form::Number)],
        ..BASE
    },
    Verb {
        name: "start",
        takes: "NODE… [some.property=VALUE…]",
        what: "start nodes and wait until they serve; those of the first `start` are controllers too",
        repeats: true,
        properties: true,
        act: |s, c| Box::pin(nodes::start(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "stop",
        takes: "NODE",
        what: "stop it cleanly, as SIGTERM does",
        act: |s, c| Box::pin(nodes::stop(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "crash",
        takes: "NODE [losing=unsynced|torn|nothing]",
        what: "kill a node or an application; with `losing` the node's power fails as well",
        keys: &[("losing", Form::OneOf(&["unsynced", "torn", "nothing"]))],
        act: |s, c| Box::pin(nodes::crash(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "restart",
        takes: "NODE [some.property=VALUE…]",
        what: "start it again after a stop or crash",
        properties: true,
        act: |s, c| Box::pin(nodes::restart(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "pause",
        takes: "NODE",
        what: "pause its process (SIGSTOP)",
        act: |s, c| Box::pin(nodes::pause(s, c, true)),
        ..WITH_NAME
    },
    Verb {
        name: "resume",
        takes: "NODE",
        what: "continue its process (SIGCONT)",
        act: |s, c| Box::pin(nodes::pause(s, c, false)),
        ..WITH_NAME
    },
    Verb {
        name: "create-topic",
        takes: "TOPIC [partitions=N] [replicas=N] [on=NODE,…] [client=C] [some.config=VALUE…]",
        what: "CreateTopics; with `on`, these nodes have the replicas and lead in turn",
        keys: &[
            ("partitions", Form::UpTo(1_000)),
            ("replicas", Form::UpTo(9)),
            ("on", Form::Any),
            ("client", Form::Any),
        ],
        properties: true,
        act: |s, c| Box::pin(clients::create_topic(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "delete-topic",
        takes: "TOPIC [client=C]",
        what: "DeleteTopics",
        keys: &[("client", Form::Any)],
        act: |s, c| Box::pin(clients::delete_topic(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "delete-records",
        takes: "PARTITION before=N [client=C]",
        what: "DeleteRecords",
        words: &[Form::Partition],
        least: 1,
        keys: &[
            ("before", Form::UpTo(i64::MAX as u64)),
            ("client", Form::Any),
        ],
        act: |s, c| Box::pin(clients::delete_records(s, c)),
        ..BASE
    },
    Verb {
        name: "describe",
        takes: "[TOPIC] [client=C]",
        what: "Metadata: the cluster, or a topic",
        words: &[Form::Any],
        keys: &[("client", Form::Any)],
        act: |s, c| Box::pin(clients::describe(s, c)),
        ..BASE
    },
    Verb {
        name: "produce",
        takes: "PARTITION VALUE… [key=K] [acks=all|1|0] [idempotent=no] [in-flight=N] \
                [producer=P] [client=C] [timeout=30s] [pad=N] [as=NAME]",
        what: "send records and wait for their results; with `as`, wait later by `await`",
        words: &[Form::Partition, Form::Any],
        least: 2,
        repeats: true,
        keys: &[
            ("key", Form::Any),
            ("acks", Form::OneOf(&["all", "1", "0"])),
            ("idempotent", Form::OneOf(&["yes", "no"])),
            ("in-flight", Form::OneOf(&["1", "2", "3", "4", "5"])),
            ("producer", Form::Any),
            ("client", Form::Any),
            ("timeout", Form::Span),
            ("pad", Form::UpTo(100_000)),
            ("as", Form::Any),
        ],
        act: |s, c| Box::pin(clients::produce(s, c)),
        ..BASE
    },
    Verb {
        name: "await",
        takes: "NAME…",
        what: "wait for records that were sent with as=NAME",
        repeats: true,
        act: |s, c| Box::pin(clients::wait(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "fetch",
        takes: "PARTITION [from=N] [wait=0s] [isolation=uncommitted|committed] [client=C]",
        what: "send one Fetch and show its records",
        words: &[Form::Partition],
        least: 1,
        keys: &[
            ("from", Form::UpTo(i64::MAX as u64)),
            ("wait", Form::Span),
            ("isolation", Form::OneOf(&["uncommitted", "committed"])),
            ("client", Form::Any),
        ],
        act: |s, c| Box::pin(clients::fetch(s, c)),
        ..BASE
    },
    Verb {
        name: "offsets",
        takes: "PARTITION [client=C]",
        what: "ListOffsets: the earliest and the latest offset",
        words: &[Form::Partition],
        least: 1,
        keys: &[("client", Form::Any)],
        act: |s, c| Box::pin(clients::offsets(s, c)),
        ..BASE
    },
    Verb {
        name: "elect",
        takes: "PARTITION [unclean=no] [client=C]",
        what: "ElectLeaders: let the first replica lead, or with `unclean` any that is left",
        words: &[Form::Partition],
        least: 1,
        keys: &[
            ("unclean", Form::OneOf(&["yes", "no"])),
            ("client", Form::Any),
        ],
        act: |s, c| Box::pin(replicas::elect(s, c)),
        ..BASE
    },
    Verb {
        name: "reassign",
        takes: "PARTITION NODE… [client=C]",
        what: "AlterPartitionReassignments: begin to move the replicas to these nodes",
        words: &[Form::Partition, Form::Any],
        least: 2,
        repeats: true,
        keys: &[("client", Form::Any)],
        act: |s, c| Box::pin(replicas::reassign(s, c)),
        ..BASE
    },
    Verb {
        name: "join",
        takes: "MEMBER TOPIC… group=G [assignor=range|cooperative-sticky|server-uniform|…] \
                [reset=earliest|latest] [isolation=uncommitted|committed]",
        what: "start a member of a group; with an assignor of the server it speaks KIP-848",
        words: &[Form::Any, Form::Any],
        least: 2,
        repeats: true,
        keys: &[
            ("group", Form::Any),
            ("assignor", Form::OneOf(ASSIGNORS)),
            ("reset", Form::OneOf(&["earliest", "latest"])),
            ("isolation", Form::OneOf(&["uncommitted", "committed"])),
        ],
        act: |s, c| Box::pin(groups::join(s, c)),
        ..BASE
    },
    Verb {
        name: "poll",
        takes: "MEMBER… [for=3s]",
        what: "let this time pass, and show what the members have got since their last poll",
        repeats: true,
        keys: &[("for", Form::Span)],
        act: |s, c| Box::pin(groups::poll(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "process",
        takes: "MEMBER",
        what: "do the work for the records that a member has got; `expect at-least-once` counts it",
        act: |s, c| Box::pin(applications::order(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "leave",
        takes: "MEMBER",
        what: "close a member, which leaves its group",
        act: |s, c| Box::pin(applications::order(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "begin",
        takes: "PRODUCER [id=ID] [timeout=60s]",
        what: "begin a transaction; a new producer first takes over its transactional id",
        keys: &[("id", Form::Any), ("timeout", Form::Span)],
        act: |s, c| Box::pin(transactions::begin(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "consume",
        takes: "PRODUCER TOPIC group=G",
        what: "read the next records, whose offsets become a part of the transaction",
        words: &[Form::Any, Form::Any],
        least: 2,
        keys: &[("group", Form::Any)],
        act: |s, c| Box::pin(applications::order(s, c)),
        ..BASE
    },
    Verb {
        name: "send",
        takes: "PRODUCER PARTITION VALUE…",
        what: "write records in the transaction",
        words: &[Form::Any, Form::Partition, Form::Any],
        least: 3,
        repeats: true,
        act: |s, c| Box::pin(applications::order(s, c)),
        ..BASE
    },
    Verb {
        name: "commit",
        takes: "MEMBER|PRODUCER",
        what: "commit the offsets of all that a member has got, or a producer's transaction",
        act: |s, c| Box::pin(applications::order(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "abort",
        takes: "PRODUCER",
        what: "abort its transaction",
        act: |s, c| Box::pin(applications::order(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "expect",
        takes: "high-watermark|log-start PARTITION N, records PARTITION VALUE…, \
                leader PARTITION NODE, serves|down NODE [on=NODE], \
                no-loss|no-duplicates|no-aborted-reads TOPIC, progress TOPIC [within=10s], \
                in-order|at-least-once|exactly-once TOPIC [group=G]",
        what: "fail unless this is true; --rewrite does not change it",
        words: &[Form::OneOf(EXPECTED), Form::Any, Form::Any],
        least: 2,
        repeats: true,
        keys: &[
            ("on", Form::Any),
            ("group", Form::Any),
            ("within", Form::Span),
        ],
        act: |s, c| Box::pin(inspect::expect(s, c)),
        ..BASE
    },
    Verb {
        name: "cut",
        takes: "MACHINE NODE [way=both|in|out]",
        what: "block the link between them; `in` is towards the node",
        words: &[Form::Any, Form::Any],
        least: 2,
        keys: &[("way", Form::OneOf(Way::WORDS))],
        act: |s, c| Box::pin(faults::cut(s, c)),
        ..BASE
    },
    Verb {
        name: "isolate",
        takes: "NODE",
        what: "block the links between a node or an application and all other nodes",
        act: |s, c| Box::pin(faults::isolate(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "heal",
        takes: "",
        what: "repair all links",
        act: |s, c| Box::pin(faults::heal(s, c)),
        ..BASE
    },
    Verb {
        name: "clog",
        takes: "MACHINE NODE for=SPAN",
        what: "delay everything that is sent for that time",
        words: &[Form::Any, Form::Any],
        least: 2,
        keys: &[("for", Form::Span)],
        act: |s, c| Box::pin(faults::clog(s, c)),
        ..BASE
    },
    Verb {
        name: "reset",
        takes: "MACHINE NODE",
        what: "reset their connections",
        words: &[Form::Any, Form::Any],
        least: 2,
        act: |s, c| Box::pin(faults::reset(s, c)),
        ..BASE
    },
    Verb {
        name: "slow-fsync",
        takes: "NODE by=SPAN [disk=0]",
        what: "make each fsync slower by this time",
        keys: &[("by", Form::Span), ("disk", Form::UpTo(7))],
        act: |s, c| Box::pin(faults::slow_disk(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "slow-disk",
        takes: "NODE op=sync|write|read|… by=SPAN [under=PATH] [disk=0]",
        what: "make each such operation of a disk slower by this time",
        keys: &[
            ("op", Form::OneOf(Op::WORDS)),
            ("by", Form::Span),
            ("under", Form::Any),
            ("disk", Form::UpTo(7)),
        ],
        act: |s, c| Box::pin(faults::slow_disk(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "stall-disk",
        takes: "NODE [disk=0]",
        what: "let no operation of the disk end until `mend-disk`",
        keys: &[("disk", Form::UpTo(7))],
        act: |s, c| Box::pin(faults::stall_disk(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "disk-full",
        takes: "NODE [free=N] [disk=0]",
        what: "leave this many free bytes on the disk [default: 0]",
        keys: &[("free", Form::Number), ("disk", Form::UpTo(7))],
        act: |s, c| Box::pin(faults::disk_full(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "eio",
        takes: "NODE op=sync|write|read|… [times=1] [under=PATH] [disk=0]",
        what: "let operations of a disk fail with EIO; `disk` is the index of the log directory",
        keys: &[
            ("op", Form::OneOf(Op::WORDS)),
            ("times", Form::UpTo(1_000)),
            ("under", Form::Any),
            ("disk", Form::UpTo(7)),
        ],
        act: |s, c| Box::pin(faults::eio(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "unmount",
        takes: "NODE [disk=0]",
        what: "unmount the disk, so that the next start finds an empty directory",
        keys: &[("disk", Form::UpTo(7))],
        act: |s, c| Box::pin(faults::unmount(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "mend-disk",
        takes: "NODE [disk=0]",
        what: "mount the disk and remove its faults and limits; past effects stay",
        keys: &[("disk", Form::UpTo(7))],
        act: |s, c| Box::pin(faults::mend_disk(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "jump-clock",
        takes: "NODE by=SPAN [back=no]",
        what: "move its wall clock",
        keys: &[("by", Form::Span), ("back", Form::OneOf(&["yes", "no"]))],
        act: |s, c| Box::pin(faults::jump_clock(s, c)),
        ..WITH_NAME
    },
    Verb {
        name: "tick",
        takes: "SPAN",
        what: "let this time pass",
        words: &[Form::Span],
        least: 1,
        act: |s, c| Box::pin(nodes::tick(s, c)),
        ..BASE
    },
    Verb {
        name: "stabilise",
        takes: "",
        what: "wait until all running nodes serve and every record has a result",
        act: |s, c| Box::pin(nodes::stabilise(s, c)),
        ..BASE
    },
    Verb {
        name: "show",
        takes: "log|files|high-watermark|producers|replicas PARTITION, metadata, quorum, \
                group GROUP, transaction ID, trail PARTITION@N [on=NODE] [client=C]",
        what: "show state, or what led to an acknowledgement; a partition as its leader has it",
        words: &[Form::OneOf(SHOWN), Form::Any],
        least: 1,
        keys: &[("on", Form::Any), ("client", Form::Any)],
        act: |s, c| Box::pin(inspect::show(s, c)),
        ..BASE
    },
];

fn find(name: &str) -> Option<&'static Verb> {
    VERBS.iter().find(|verb| verb.name == name)
}

/// Runs a command that was checked.
pub(super) fn act<'a>(cluster: &'a mut ScenarioCluster, command: &'a Command) -> Acting<'a> {
    let verb = find(&command.verb).expect("commands are checked when they are read");
    (verb.act)(cluster, command)
}

/// The help text of all commands.
pub fn usage() -> String {
    let mut text = String::new();
    for verb in VERBS {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {} {}\n      {}", verb.name, verb.takes, verb.what);
    }
    text
}

/// Rejects a command that does not match the table.
pub(super) fn check(command: &Command) -> Result<(), SyntaxError> {
    let Some(verb) = find(&command.verb) else {
        let names: Vec<&str> = VERBS.iter().map(|verb| verb.name).collect();
        let hint = match nearest(&command.verb, &names) {
            Some(name) => format!("did you mean `{name}`?"),
            None => format!("there are {}", names.join(", ")),
        };
        return Err(command.wrong("unknown command", Some(hint)));
    };

    let written = || Some(format!("it is written `{} {}`", verb.name, verb.takes));
    if command.words.len() < verb.least {
        let what = format!(
            "expected {} words after `{}` and found {}",
            verb.least,
            verb.name,
            command.words.len()
        );
        return Err(command.wrong(what, written()));
    }

    if command.words.len() > verb.words.len() && !verb.repeats {
        let extra = &command.words[verb.words.len()];
        return Err(command.wrong(format!("unexpected argument `{extra}`"), written()));
    }

    for (index, word) in command.words.iter().enumerate() {
        let form = verb.words[index.min(verb.words.len() - 1)];
        if let Err(expected) = check_form(form, word) {
            let what = format!("expected {expected}, found `{word}`");
            return Err(command.wrong(what, written()));
        }
    }

    // arguments in brackets are optional
    let required = verb
        .takes
        .split(' ')
        .filter(|argument| !argument.starts_with('['));
    for argument in required {
        if let Some((key, _)) = argument.split_once('=')
            && !command.keys.contains_key(key)
        {
            return Err(command.wrong(format!("`{key}=` is missing"), written()));
        }
    }

    for (key, value) in &command.keys {
        if verb.properties && key.contains('.') {
            continue;
        }

        let Some((_, form)) = verb.keys.iter().find(|(known, _)| known == key) else {
            let near = nearest(key, &Vec::from_iter(verb.keys.iter().map(|(key, _)| *key)));
            let hint = near
                .map(|key| format!("did you mean `{key}=`?"))
                .or_else(written);
            return Err(command.wrong(format!("`{}` takes no `{key}=`", verb.name), hint));
        };

        if let Err(expected) = check_form(*form, value) {
            let what = format!("expected {expected} after `{key}=`, found `{value}`");
            return Err(command.wrong(what, written()));
        }
    }

    check_expectation(command)?;
    check_second_word(command)
}

/// Rejects an argument of `expect` that its first word would ignore.
fn check_expectation(command: &Command) -> Result<(), SyntaxError> {
    if command.verb != "expect" {
        return Ok(());
    }

    let what = command.word(0);
    let check = Check::of(command);
    for key in command.keys.keys() {
        if !check.map_or(key == "on", |check| check.takes(key)) {
            return Err(command.wrong(format!("`expect {what}` takes no `{key}=`"), None));
        }
    }

    if check.is_some_and(Check::needs_group) && !command.keys.contains_key("group") {
        return Err(command.wrong("`group=` is missing", None));
    }
    if check.is_some() && command.words.len() > 2 {
        return Err(command.wrong(format!("`expect {what}` takes one topic"), None));
    }
    Ok(())
}

/// Checks the second word, whose form depends on the first.
fn check_second_word(command: &Command) -> Result<(), SyntaxError> {
    let form = match (command.verb.as_str(), command.word(0)) {
        ("show", "metadata" | "quorum") => return Ok(()),
        ("show", "group" | "transaction") if command.words.len() > 1 => return Ok(()),
        ("show", what @ ("group" | "transaction")) => {
            return Err(command.wrong(format!("expected the name of a {what}"), None));
        }
        ("show", "trail") => Form::Record,
        ("show", _) | ("expect", "high-watermark" | "log-start" | "records" | "leader") => {
            Form::Partition
        }
        _ => return Ok(()),
    };
    let word = command.word(1);
    check_form(form, word)
        .map_err(|expected| command.wrong(format!("expected {expected}, found `{word}`"), None))
}

/// The error says what is expected instead of `word`.
fn check_form(form: Form, word: &str) -> Result<(), String> {
    let good = match form {
        Form::Any => true,
        Form::Partition => partition(word).is_some(),
        Form::Record => word.split_once('@').is_some_and(|(name, offset)| {
            partition(name).is_some() && offset.parse::<u64>().is_ok()
        }),
        Form::Number => word.parse::<u64>().is_ok(),
        Form::UpTo(most) => word.parse::<u64>().is_ok_and(|number| number <= most),
        Form::Span => span(word).is_some(),
        Form::OneOf(words) => words.contains(&word),
    };
    if good {
        return Ok(());
    }

    Err(match form {
        Form::Any => "anything".to_owned(),
        Form::Partition => "a partition, such as `quotes-0`".to_owned(),
        Form::Record => "a partition and an offset, such as `quotes-0@7`".to_owned(),
        Form::Number => "a number".to_owned(),
        Form::UpTo(most) => format!("a number up to {most}"),
        Form::Span => "a time, such as `20ms`, `5s` or `1h`".to_owned(),
        Form::OneOf(words) => {
            let near = nearest(word, words)
                .map_or(String::new(), |word| format!(" (did you mean `{word}`?)"));
            format!("one of {}{near}", words.join(", "))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrong(text: &str) -> String {
        check(&Command::read(1, text).unwrap())
            .map_or_else(|error| error.to_string(), |()| String::new())
    }

    #[test]
    fn an_error_says_what_was_expected() {
        assert_eq!(wrong("produce quotes-0 a b key=k acks=1"), "");
        assert_eq!(
            wrong("create-topic quotes partitions=2 cleanup.policy=compact"),
            ""
        );
        assert!(
            wrong("produce quotes a")
                .contains("expected a partition, such as `quotes-0`, found `quotes`")
        );
        assert!(
            wrong("create-topic quotes partitions=99999999999").contains("a number up to 1000")
        );
        assert!(wrong("produce quotes-0").contains("expected 2 words"));
        assert!(wrong("produce quotes-0 a ack=1").contains("did you mean `acks=`?"));
        assert!(wrong("produce quotes-0 a acks=2").contains("expected one of all, 1, 0"));
        assert!(wrong("tick 5").contains("expected a time"));
        assert!(wrong("show logs quotes-0").contains("did you mean `log`?"));
        assert!(wrong("show trail quotes-0").contains("such as `quotes-0@7`"));
        assert!(wrong("heal n1").contains("unexpected argument `n1`"));
        assert!(wrong("start n1 what=1").contains("`start` takes no `what=`"));
        assert!(wrong("expect exactly-once quotes").contains("`group=` is missing"));
        assert!(wrong("expect no-loss quotes on=n1").contains("`expect no-loss` takes no `on=`"));
        assert!(wrong("expect serves n1 within=1s").contains("takes no `within=`"));
        assert!(wrong("expect no-loss quotes orders").contains("takes one topic"));
    }

    #[test]
    fn the_help_text_matches_the_arguments() {
        for verb in VERBS {
            assert!(verb.least <= verb.words.len(), "{}", verb.name);
            assert!(
                verb.keys
                    .iter()
                    .all(|(key, _)| verb.takes.contains(&format!("{key}="))),
                "{}",
                verb.name
            );

            assert!(
                !verb.properties || verb.takes.contains("some."),
                "{}",
                verb.name
            );
        }

        assert!(VERBS.len() >= 25, "{}", VERBS.len());
    }
}
