//! What the sinks write, and what a crash leaves.

use milena_connect_api::{Data, Error, Open, Origin, Record, Result, Sink, SinkRecord};
use milena_connect_convert::{HeaderConverter, PlainJson};

use crate::{Directory, host};

struct Task(Box<dyn Sink>);

impl Task {
    fn open(directory: &Directory, class: &str, keys: &str) -> Task {
        let (Open::Sink(open), context) = directory.task(class, keys, &Vec::new()) else {
            panic!("a source")
        };
        Task(host().block_on(open(context)).unwrap())
    }

    /// The values are JSON, in `JsonConverter`'s envelope if they have a schema.
    fn put(&mut self, topic: &str, values: &[&str]) -> Result<()> {
        let record = |json: &&str| {
            let mut envelopes = HeaderConverter::new("JsonConverter", &Default::default()).unwrap();
            let value = envelopes.decode(Some(json.to_string().into()));
            let value = value.unwrap_or_else(|_| Data::schemaless(PlainJson::read(json).unwrap()));
            let origin = Origin {
                topic: "read".into(),
                partition: 3,
                offset: 0,
            };
            SinkRecord {
                record: Record::new(topic, Data::default(), value),
                origin,
            }
        };
        host().block_on(self.0.put(&values.iter().map(record).collect::<Vec<_>>()))
    }

    fn write(&mut self, topic: &str, values: &[&str]) {
        self.put(topic, values).unwrap();
        host().block_on(self.0.flush()).unwrap();
    }
}

fn visible(directory: &Directory) -> Vec<String> {
    directory
        .names()
        .into_iter()
        .filter(|name| !name.starts_with('.'))
        .collect()
}

fn contents(directory: &Directory) -> Vec<String> {
    visible(directory)
        .iter()
        .map(|name| directory.read(name))
        .collect()
}

const TYPED: &str = r#"{"schema":{"type":"struct","fields":[
    {"field":"day","type":"int32","name":"org.apache.kafka.connect.data.Date"},
    {"field":"sum","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"8"}},
    {"field":"tags","type":"array","items":{"type":"int8"}}]},"payload":{"day":1,"sum":"/w==","tags":[1,2]}}"#;

#[test]
fn the_stream_sink_appends_what_java_prints() {
    let directory = Directory::new();
    directory.write("out", "torn");
    Task::open(&directory, "FileStreamSink", "file=DIR/out")
        .write("t", &[r#""a""#, "null", r#"{"k":1}"#, TYPED]);

    let typed = "Struct{day=Fri Jan 02 00:00:00 UTC 1970,sum=-1E-8,tags=[1, 2]}";
    assert_eq!(
        directory.read("out"),
        format!("torn\na\nnull\n{{k=1}}\n{typed}\n")
    );
}

#[test]
fn each_format_writes_typed_values() {
    let json = "{\"day\":1,\"sum\":-1E-8,\"tags\":[1,2]}\n";
    let expected = [
        ("lines", json.into()),
        ("jsonl", format!("{json}null\n")),
        (
            "csv",
            "day,sum,tags\n1970-01-02,-0.00000001,\"[1,2]\"\n".into(),
        ),
    ];

    for (format, text) in expected {
        let directory = Directory::new();
        Task::open(&directory, "DirectorySink", &format!("format={format}"))
            .write("t", &[TYPED, "null"]);
        assert_eq!(contents(&directory), [text]);
    }
}

#[test]
fn a_restart_removes_what_was_not_flushed() {
    let directory = Directory::new();
    let mut crashed = Task::open(&directory, "DirectorySink", "");
    crashed.write("t", &["1", "2"]);
    crashed.put("t", &["3"]).unwrap();
    directory.append("t-3-0000000001.txt", "4 is tor");
    let mut again = Task::open(&directory, "DirectorySink", "");
    again.put("t", &["3"]).unwrap();

    // the first task has lost the partition, and must not write behind the cut
    assert!(matches!(crashed.put("t", &["4"]), Err(Error::Retriable(_))));
    Task::open(&directory, "DirectorySink", "").write("t", &["3", "4"]);
    assert_eq!(contents(&directory), ["1\n2\n", "3\n4\n"]);
}

#[test]
fn a_partition_that_moves_away_and_back_keeps_its_order() {
    let directory = Directory::new();
    let mut tasks = [0, 1].map(|_| Task::open(&directory, "DirectorySink", ""));
    for (task, value) in [(0, "1"), (0, "2"), (1, "3"), (0, "4")] {
        tasks[task].write("t", &[value]);
    }

    assert_eq!(contents(&directory), ["1\n2\n", "3\n", "4\n"]);
    std::fs::remove_file(directory.0.join("t-3-0000000003.txt")).unwrap();
    tasks[0].write("t", &["5"]);
    assert_eq!(directory.read("t-3-0000000004.txt"), "5\n");
}

#[test]
fn files_roll_by_size_and_by_new_columns() {
    let directory = Directory::new();
    let values = [
        r#"{"a":1}"#,
        r#"{"b":2}"#,
        r#"{"a":3}"#,
        r#"{"b":4,"a":5}"#,
        r#"{"a":6}"#,
    ];
    Task::open(&directory, "DirectorySink", "format=csv roll.bytes=14").write("t", &values);
    assert_eq!(
        contents(&directory),
        ["a\n1\n", "a,b\n,2\n3,\n5,4\n", "a,b\n6,\n"]
    );
}

#[test]
fn numbers_of_files_that_were_moved_away_are_not_used_again() {
    let directory = Directory::new();
    directory.write("t-3-0000000007.csv", "of another connector\n");
    Task::open(&directory, "DirectorySink", "format=csv").write("t", &[r#"{"a":1}"#]);
    assert_eq!(
        visible(&directory),
        ["t-3-0000000007.csv", "t-3-0000000008.csv"]
    );
}

#[test]
fn formulas_are_escaped_unless_that_is_turned_off() {
    let row = r#"{"=h":"=1+1","b":" @x","c":"-5","d":"-2+3","e":"a;b"}"#;
    let cases = [
        (
            "",
            "\"'=h\",b,c,d,e\n\"'=1+1\",\"' @x\",-5,\"'-2+3\",\"a;b\"\n",
        ),
        (
            "csv.escape.formulas=false csv.separator=tab csv.columns=d,=h,x csv.bom=true",
            "\u{feff}d\t=h\tx\n-2+3\t=1+1\t\n",
        ),
    ];

    for (keys, expected) in cases {
        let directory = Directory::new();
        Task::open(&directory, "DirectorySink", &format!("format=csv {keys}")).write("t", &[row]);
        assert_eq!(contents(&directory), [expected]);
    }
}

#[test]
fn what_the_sink_writes_as_csv_the_source_reads() {
    let directory = Directory::new();
    let row = r#"{"a b":" x ","c":"1,\"2\"\n3","d":null,"é":"|"}"#;
    Task::open(&directory, "DirectorySink", "format=csv").write("t", &[row, row]);
    assert_eq!(directory.rows("format=csv", &mut Vec::new()), [row, row]);
}

#[test]
fn no_topic_leaves_the_directory() {
    let directory = Directory::new();
    let long = "x".repeat(300);
    let mut task = Task::open(&directory, "DirectorySink", "directory=DIR/inner");
    for topic in [
        "../up",
        "/tmp/a",
        "..",
        "-rf",
        "",
        &long,
        &format!("{long}y"),
    ] {
        task.write(topic, &["1"]);
    }

    assert_eq!(directory.names(), ["inner"]);
    let names = visible(&Directory(directory.0.join("inner")));
    assert_eq!((names.len(), &*names[1]), (7, "%2E.%2Fup-3-0000000001.txt"));
}

#[test]
fn a_refused_value_leaves_its_batch_unwritten() {
    let directory = Directory::new();
    let mut task = Task::open(&directory, "DirectorySink", "");
    assert!(matches!(
        task.put("t", &["1", r#""a\nb""#]),
        Err(Error::Data(_))
    ));
    task.write("t", &["2"]);
    assert_eq!(contents(&directory), ["2\n"]);
}
