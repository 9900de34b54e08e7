//! What counts as a read, and what the lists can excuse.

use super::*;

const DEFINITION: &str = "\
pub struct PollRequest {
    pub size: i32,
}

pub struct PollTopic {
    pub epoch: i32,
}
";
const READS_ALL: &str = "fn f(body: &PollRequest) { g(body.size, topic.epoch) }";
const READS_SIZE: &str = "fn f(body: &PollRequest) { g(body.size) }";

fn request() -> Request {
    Request::new(Path::new("poll_request.rs"), source::structs(DEFINITION))
}

fn file(path: &str, code: &str) -> Source {
    Source::new(
        path,
        &format!("use poll_request::{{PollRequest, PollTopic as Topic}};\n{code}"),
    )
}

fn unread(code: &str) -> BTreeSet<String> {
    WHOLE_NODE.unread_fields(&request(), &[file("src/a.rs", code)])
}

#[test]
fn fields_are_read_with_a_dot_or_a_pattern() {
    for code in [
        READS_ALL,
        "fn f() { let body: PollRequest = g(); body\n    .size == topic.epoch }",
        "fn f(body: &'a mut PollRequest) { body.size } fn g(all: &[Topic]) { all[0].epoch }",
        "fn f() { let PollRequest { size, .. } = a; let Topic { epoch: e } = b; }",
    ] {
        assert!(unread(code).is_empty(), "{code}");
    }
}

#[test]
fn other_uses_of_the_same_names_are_no_reads() {
    for code in [
        "fn f(body: PollRequest) { config.size + body.size_max + (0..epoch) }",
        "fn f(body: PollRequest) { body.size = topic.epoch(); }",
        "fn f(body: PollRequest) {} // body.size, topic.epoch",
        "fn f(body: PollRequest) {} fn g(body: LongPollRequest) { body.size + topic.epoch }",
        "fn f() -> PollRequest { PollRequest { size: own.size + own.epoch } }",
        "fn f() { let PollRequest { size: _ } = body; }",
        &format!("#[cfg(test)]\nmod tests {{ {READS_ALL} }}"),
    ] {
        assert_eq!(unread(code).len(), 2, "{code}");
    }
}

#[test]
fn each_reader_must_read_each_field() {
    let sources = [file("src/a.rs", READS_ALL), file("src/b.rs", READS_SIZE)];
    let readers = ["src/a.rs", "src/b.rs"].map(|within| Reader {
        request: "PollRequest",
        within,
        ..WHOLE_NODE
    });

    let found = check(&[request()], &readers, &sources);
    assert_eq!(found.len(), 1);
    assert!(found[0].starts_with("src/b.rs: nothing reads `PollTopic.epoch`"));
}

#[test]
fn a_field_is_listed_exactly_while_it_is_not_read() {
    let listed = [Reader {
        request: "PollRequest",
        ignored: &[("PollTopic.epoch", "nobody sends it")],
        ..WHOLE_NODE
    }];
    let found = |readers: &[Reader], code| check(&[request()], readers, &[file("src/a.rs", code)]);

    assert!(found(&listed, READS_SIZE).is_empty());
    assert!(found(&[], READS_SIZE)[0].contains("nothing reads"));
    assert!(found(&listed, READS_ALL)[0].contains("is read"));
    assert!(check(&[], &listed, &[])[0].contains("no request"));
}
