//! The source without a server: settings, where it starts, and the records and positions of a
//! stream.

use std::sync::Arc;

use bytes::BytesMut;
use milena_connect_api::{Config, Error, Record, Value};
use milena_connect_changes::names::{self, Adjustment};
use milena_connect_changes::settings::Mask;
use proptest::prelude::*;
use serde_json::json;

use super::catalog::key_positions;
use super::changes::Changes;
use super::events::Events;
use super::pgoutput::{self, Cell, Lsn, Message, Operation, Relation, RelationColumn, Tuple};
use super::position::{Phase, Position, Stored};
use super::settings::Settings;
use super::slot::SlotState;
use super::table::{Column, Definition, Table};
use super::types::Kind;
use super::{partitions, start};
use crate::frame;

/// From `key=value` separated by spaces.
fn config(line: &str) -> Config {
    ["topic.prefix=p"]
        .into_iter()
        .chain(line.split_whitespace())
        .filter_map(|pair| pair.split_once('='))
        .collect()
}

pub fn settings(line: &str) -> Arc<Settings> {
    Arc::new(Settings::read(&config(line)).unwrap_or_else(|problems| panic!("{problems:?}")))
}

/// With the table 1, `public.t (id int PRIMARY KEY, note text NOT NULL)`, and the table 2, which is
/// not captured.
fn changes(settings: &Arc<Settings>, position: Position) -> Changes {
    let column = |name: &str, kind| Column {
        name: name.to_owned(),
        kind: Some(kind),
        is_optional: false,
        default: None,
    };
    let columns = vec![column("id", Kind::Int32), column("note", Kind::Text(None))];
    let definition = Definition {
        schema: "public".to_owned(),
        name: "t".to_owned(),
        columns,
        key: vec![0],
    };
    let mut changes = Changes::new(settings.clone(), Events::new(settings, "run"), position);
    changes.define(1, Some(Table::new(definition, settings).unwrap()));
    changes.define(2, None);
    changes
}

fn row<'a>(oid: u32, old: Option<&'a str>, new: Option<[Cell<'a>; 2]>) -> Message<'a> {
    let operation = match (old, new) {
        (None, _) => Operation::Insert,
        (_, None) => Operation::Delete,
        _ => Operation::Update,
    };
    let old = old.map(|id| Tuple {
        cells: vec![Cell::Text(id), Cell::Null],
        is_whole: false,
    });

    Message::Row {
        oid,
        operation,
        old,
        new: new.map(|cells| Tuple {
            cells: cells.into(),
            is_whole: true,
        }),
    }
}

fn records(line: &str, message: Message) -> Vec<Record> {
    let mut changes = changes(&settings(line), Position::default());
    changes
        .apply(
            10,
            Message::Begin {
                commit: 20,
                micros: 0,
                xid: 1,
            },
        )
        .unwrap();

    changes.apply(10, message).unwrap();
    changes.output.records
}

fn field<'a>(record: &'a Record, name: &str) -> &'a Value {
    let (Some(schema), Value::Struct(values)) = (&record.value.schema, &record.value.value) else {
        return &Value::Null;
    };
    &values[schema.position(name).unwrap()]
}

fn offset(position: Position) -> serde_json::Value {
    Stored {
        position,
        bounds_slot: true,
        log: None,
    }
    .to_offset("p")
}

fn text(text: &str) -> Value {
    Value::String(text.to_owned())
}

#[test]
fn a_changed_key_gives_a_delete_a_tombstone_and_a_create() {
    let records = records(
        "",
        row(1, Some("1"), Some([Cell::Text("2"), Cell::Unchanged])),
    );

    let summary = |record: &Record| {
        (
            field(record, "op").clone(),
            record.key.value.clone(),
            record.headers[0].name.clone(),
        )
    };

    let key = |id| Value::Struct(vec![Value::Int32(id)]);
    let new = "__debezium.newkey".to_owned();
    let old = "__debezium.oldkey".to_owned();
    let expected = [
        (text("d"), key(1), new.clone()),
        (Value::Null, key(1), new),
        (text("c"), key(2), old),
    ];
    assert_eq!(records.iter().map(summary).collect::<Vec<_>>(), expected);
    assert_eq!(
        field(&records[0], "before"),
        &Value::Struct(vec![Value::Int32(1), text("")])
    );
    assert_eq!(
        field(&records[2], "after"),
        &Value::Struct(vec![Value::Int32(2), text(crate::unavailable::PLACEHOLDER)])
    );
}

#[test]
fn an_offset_of_debezium_may_lie_within_the_records_of_a_change() {
    let replay = |stored: &serde_json::Value, new_id| {
        let mut changes = changes(&settings(""), Position::from_offset(stored).unwrap());
        let begin = Message::Begin {
            commit: 20,
            micros: 0,
            xid: 1,
        };
        let update = row(1, Some("1"), Some([Cell::Text(new_id), Cell::Text("n")]));
        changes.apply(10, begin).unwrap();
        changes.apply(10, update).unwrap();

        let records = changes.output.records.iter();
        let operations: Vec<Value> = records.map(|record| field(record, "op").clone()).collect();
        (operations, offset(changes.position))
    };

    let debeziums = json!({"lsn_proc": 10, "lsn_commit": 5, "messageType": "UPDATE", "txId": 1});
    let (operations, ours) = replay(&debeziums, "2");
    assert_eq!(operations, [Value::Null, text("c")]);
    assert_eq!(replay(&ours, "2").0, []);
    assert_eq!(replay(&debeziums, "1").0, [], "the key is unchanged");

    let stored_before_replay = offset(Position::from_offset(&debeziums).unwrap());
    assert_eq!(replay(&stored_before_replay, "2").0, operations);
}

#[test]
fn a_null_from_before_a_not_null_constraint_stays_null() {
    let [record] = &records("", row(1, None, Some([Cell::Text("1"), Cell::Null])))[..] else {
        panic!()
    };

    assert_eq!(
        field(record, "after"),
        &Value::Struct(vec![Value::Int32(1), Value::Null])
    );

    assert!(
        record.value.schema.as_ref().unwrap().fields()[1]
            .schema
            .fields()[1]
            .schema
            .optional
    );
}

/// What a server sends for transactions with these steps: a table, and whether the change shares
/// the last position.
fn stream(transactions: &[Vec<(u32, bool)>]) -> Vec<(Lsn, Vec<(Lsn, Message<'static>)>)> {
    let transaction = |(xid, steps): (u32, &Vec<(u32, bool)>)| {
        // all begin early, so that their changes lie before the commits of others
        let mut lsn = Lsn::from(xid);
        let commit = 1000 + 10 * Lsn::from(xid);
        let mut messages = vec![
            (commit - 1, Message::Keepalive { wants_reply: false }),
            (
                lsn,
                Message::Begin {
                    commit,
                    micros: 5,
                    xid,
                },
            ),
        ];

        for &(oid, is_same) in steps {
            lsn += Lsn::from(!is_same);
            messages.push((
                lsn,
                row(oid, Some("1"), Some([Cell::Text("2"), Cell::Text("n")])),
            ));
            messages.push((commit + 7, Message::Keepalive { wants_reply: false }));
        }

        messages.push((commit + 5, Message::Commit { end: commit + 5 }));
        (commit, messages)
    };
    (1..).zip(transactions).map(transaction).collect()
}

/// Without `source.sequence`, which names the position at which a run has started.
fn summary(record: &Record) -> String {
    let is_boundary = record.topic.ends_with("transaction");
    format!(
        "{:?} {:?}",
        record.key.value,
        if is_boundary {
            &record.value.value
        } else {
            field(record, "transaction")
        }
    )
}

proptest! {
    #[test]
    fn restarts_from_stored_offsets_give_each_record_once(
        transactions in prop::collection::vec(prop::collection::vec((1..3u32, any::<bool>()), 1..5), 1..4),
        lives in prop::collection::vec(0..12usize, 1..5),
    ) {
        let settings = settings("provide.transaction.metadata=true");
        let run = |lives: &[usize]| {
            let mut position = Position::default();
            let mut records = Vec::new();
            for &life in lives.iter().chain([&usize::MAX]) {
                let mut changes = changes(&settings, position);
                let sent = stream(&transactions).into_iter().filter(|(commit, _)| *commit >= position.commit);
                for (lsn, message) in sent.flat_map(|(_, messages)| messages).take(life) {
                    changes.apply(lsn, message).unwrap();
                }
                records.extend(changes.output.records.iter().map(summary));
                position = Position::from_offset(&offset(changes.position)).unwrap();
            }
            records
        };
        let captured = transactions.concat().iter().filter(|(oid, _)| *oid == 1).count();
        prop_assert_eq!(run(&[]).len(), 3 * captured + 2 * transactions.len());
        prop_assert_eq!(run(&lives), run(&[]));
    }

    #[test]
    fn any_bytes_give_a_message_or_an_error(
        tag in prop::sample::select(b"BCORYIUDTM?".to_vec()),
        bytes in prop::collection::vec(prop_oneof![4 => Just(0), 2 => 1..3u8, 1 => Just(b't'), 1 => Just(b'n'), 1 => any::<u8>()], 0..50),
    ) {
        let mut changes = changes(&settings(""), Position::default());
        changes.apply(1, Message::Begin { commit: 20, micros: 0, xid: 1 }).unwrap();
        if let Ok((lsn, message)) = pgoutput::parse(&[b"w".as_slice(), &[0xff; 24], &[tag], &bytes].concat()) {
            let is_row = matches!(message, Message::Row { oid, .. } if oid != 1 && oid != 2);
            prop_assert!(changes.apply(lsn, message).is_err() || !is_row);
        }
        let _ = (pgoutput::parse(&bytes), frame::data_row(&bytes), frame::column_names(&bytes), frame::Failure::from_response(&bytes));
        let mut input = BytesMut::from(&bytes[..]);
        if let Ok(Some(frame)) = frame::cut(&mut input) {
            prop_assert_eq!(5 + frame.body.len() + input.len(), bytes.len());
        }
    }
}

#[test]
fn an_update_is_parsed_with_its_old_key() {
    let body = [
        b"w\0\0\0\0\0\0\0\x09".as_slice(),
        &[0; 16],
        b"U\0\0\0\x01K\0\x02t\0\0\0\x011nN\0\x02t\0\0\0\x012u",
    ]
    .concat();

    assert_eq!(
        pgoutput::parse(&body),
        Ok((
            9,
            row(1, Some("1"), Some([Cell::Text("2"), Cell::Unchanged]))
        ))
    );

    assert!(pgoutput::parse(&body[..body.len() - 1]).is_err());
}

#[test]
fn the_offsets_of_debezium_are_understood() {
    let read = |offset| {
        Position::from_offset(&offset).map(|p| {
            (
                p.phase,
                p.commit,
                p.change.map(|c| (c.xid, c.lsn, c.number)),
            )
        })
    };

    let running = json!({"last_snapshot_record": false, "lsn": 44, "txId": 7, "snapshot": "INITIAL", "snapshot_completed": false});
    assert_eq!(read(running), Some((Phase::InSnapshot, 44, None)));
    assert_eq!(
        read(json!({"last_snapshot_record": true, "lsn": 44, "txId": 7, "snapshot": true})),
        Some((Phase::AfterSnapshot, 44, None))
    );
    assert_eq!(
        read(json!({"lsn": 44, "txId": 7})),
        Some((Phase::Streaming, 44, None))
    );

    let within = json!({"lsn_proc": 40, "lsn_events_processed": 3, "messageType": "INSERT", "lsn_commit": 50, "lsn": 40, "txId": 8});
    assert_eq!(read(within), Some((Phase::Streaming, 50, Some((8, 40, 3)))));
    assert_eq!(
        read(
            json!({"lsn_proc": 60, "messageType": "COMMIT", "lsn_commit": 60, "lsn": 60, "txId": 8})
        ),
        Some((Phase::Streaming, 60, None))
    );
    assert_eq!(read(json!({"position": 1})), None);
}

#[test]
fn the_mode_the_offset_and_the_slot_decide_on_a_snapshot() {
    let decide = |mode: &str, phase: Option<Phase>, restart: Option<Lsn>| {
        let position = |phase| Position {
            commit: 50,
            phase,
            ..Position::default()
        };
        let stored = phase.and_then(|phase| Stored::from_offset(&offset(position(phase)), "p"));
        let slot = restart.map(|restart| SlotState {
            restart: Some(restart),
            confirmed: restart + 1,
            is_active: false,
        });

        let start = start::decide(
            &settings(&format!("snapshot.mode={mode}")),
            stored,
            slot,
            None,
        )
        .ok()?;

        Some((
            start.takes_snapshot,
            start.position.map(|position| position.commit),
        ))
    };
    assert_eq!(decide("initial", None, Some(40)), Some((true, None)));
    assert_eq!(
        decide("initial", Some(Phase::InSnapshot), Some(40)),
        Some((true, Some(50)))
    );
    assert_eq!(
        decide("initial", Some(Phase::AfterSnapshot), Some(40)),
        Some((false, Some(50)))
    );
    assert_eq!(decide("initial", Some(Phase::Streaming), Some(60)), None);
    assert_eq!(decide("initial", Some(Phase::Streaming), None), None);
    assert_eq!(
        decide("when_needed", Some(Phase::Streaming), Some(60)),
        Some((true, None))
    );
    assert_eq!(
        decide("always", Some(Phase::Streaming), Some(40)),
        Some((true, Some(50)))
    );
    assert_eq!(decide("no_data", None, Some(40)), Some((false, Some(41))));
    assert_eq!(
        decide("initial_only", Some(Phase::AfterSnapshot), None),
        Some((false, None))
    );
}

#[test]
fn a_slot_that_has_lost_changes_needs_a_snapshot() {
    let ours = offset(Position {
        commit: 50,
        ..Position::default()
    });

    let decide = |mode: &str, offset, restart, is_active| {
        let slot = SlotState {
            restart,
            confirmed: 60,
            is_active,
        };

        start::decide(
            &settings(&format!("snapshot.mode={mode}")),
            Stored::from_offset(offset, "p"),
            Some(slot),
            None,
        )
        .map(|start| {
            (
                start.takes_snapshot,
                start.position.map(|position| position.commit),
                start.drops_slot,
            )
        })
    };
    assert!(
        matches!(decide("initial", &ours, Some(40), false), Err(Error::Fatal(text)) if text.contains("advanced"))
    );
    assert!(matches!(
        decide("when_needed", &ours, Some(40), true),
        Err(Error::Retriable(_))
    ));
    assert_eq!(
        decide("when_needed", &ours, Some(40), false).ok(),
        Some((true, None, false))
    );
    assert!(
        matches!(decide("initial", &ours, None, false), Err(Error::Fatal(text)) if text.contains("invalidated"))
    );
    assert_eq!(
        decide("when_needed", &ours, None, false).ok(),
        Some((true, None, true))
    );

    let none = json!({});
    let debeziums = json!({"lsn": 50});
    assert_eq!(
        decide("no_data", &none, None, false).ok(),
        Some((false, None, true)),
        "after a reset"
    );
    assert_eq!(
        decide("initial", &debeziums, Some(40), false).ok(),
        Some((false, Some(60), false))
    );

    let trusts_offset = "initial offset.mismatch.strategy=trust_offset";
    assert!(decide(trusts_offset, &debeziums, Some(40), false).is_err());

    let trusts_slot = "initial offset.mismatch.strategy=trust_slot";
    assert_eq!(
        decide(trusts_slot, &ours, Some(55), false).ok(),
        Some((false, Some(60), false))
    );
    assert!(decide(trusts_slot, &ours, None, false).is_err());
}

#[test]
fn a_partitioned_table_must_be_captured_under_a_published_name() {
    let name = |table: &str| ("public".to_owned(), table.to_owned());
    let lineage = [(name("t_1"), name("t")), (name("t_2"), name("t"))];
    let cure = |line: &str, published: &[&str]| {
        let published = published.iter().map(|table| name(table)).collect();
        let error = partitions::judge(&settings(line), &lineage, &published).err()?;
        error.to_string().rsplit(' ').next().map(str::to_owned)
    };
    assert_eq!(
        cure("table.include.list=public.t", &["t_1", "t_2"]).as_deref(),
        Some("true)")
    );
    assert_eq!(
        cure("table.include.list=public.t_1", &["t"]).as_deref(),
        Some("false)")
    );
    assert_eq!(cure("table.include.list=public.t", &["t"]), None);
    assert_eq!(cure("table.exclude.list=public.t_1", &["t_1", "t_2"]), None);
    assert_eq!([cure("", &["t"]), cure("", &["t_1", "t_2"])], [None, None]);
}

#[test]
fn keys_for_the_driver_can_demand_tls() {
    for line in [
        "database.ssl=true",
        "driver.sslmode=verify-full",
        "driver.ssl=false database.ssl=true",
        "driver.ssl=true database.ssl=false",
        "driver.sslmode=verify-full database.sslmode=prefer",
        "driver.sslmode=disable database.sslmode=verify-full",
    ] {
        assert_eq!(
            settings(line).login.tls.mode,
            crate::tls::Mode::VerifyFull,
            "{line}"
        );
    }
}

#[test]
fn an_outage_behind_pgbouncer_is_retried() {
    let failure = frame::Failure::from_response(b"SFATAL\0C08P01\0Mquery_wait_timeout\0\0");
    assert!(matches!(failure.into(), Error::Retriable(_)));
}

#[test]
fn a_header_names_an_unchanged_value_whose_placeholder_is_cut_or_replaced() {
    let headers = |line: &str| {
        let update = row(1, Some("1"), Some([Cell::Text("1"), Cell::Unchanged]));
        let record = records(&format!("extended.headers.enabled=false {line}"), update).remove(0);
        record
            .headers
            .iter()
            .map(|header| header.name.clone())
            .collect::<Vec<_>>()
    };
    assert!(headers("").is_empty());
    assert_eq!(
        headers("column.truncate.to.5.chars=.*note"),
        ["__milena.unavailable.note"]
    );
    assert_eq!(
        headers("unavailable.value.placeholder=gone"),
        ["__milena.unavailable.note"]
    );
}

#[test]
fn the_key_is_that_of_the_time_of_the_change() {
    let column = |name: &str, is_identity| RelationColumn {
        is_identity,
        name: name.to_owned(),
        type_oid: 23,
        modifier: -1,
    };

    let columns = vec![column("a", true), column("b", true), column("c", false)];
    let relation = Relation {
        oid: 1,
        schema: String::new(),
        name: String::new(),
        identity: b'd',
        columns,
    };

    assert_eq!(
        key_positions(&relation, &["b".to_owned(), "a".to_owned()]),
        [1, 0]
    );
    assert_eq!(key_positions(&relation, &["c".to_owned()]), [0, 1]);

    assert_eq!(
        key_positions(
            &Relation {
                identity: b'f',
                ..relation
            },
            &["c".to_owned()]
        ),
        [2]
    );
}

#[test]
fn what_is_not_supported_is_refused_by_its_key() {
    let refused = |line: &str| {
        Settings::read(&config(line))
            .err()
            .unwrap_or_default()
            .into_iter()
            .map(|problem| problem.key)
            .collect::<Vec<_>>()
    };

    assert_eq!(
        refused("database.sslmode=verify slot.name=A skipped.operations=x").len(),
        3
    );
    assert_eq!(
        refused("table.whitelist=a slot.drop.on.stop=false poll.interval.ms=5"),
        ["table.include.list"]
    );
    assert_eq!(
        refused("table.include.list=a table.exclude.list=b"),
        ["table.exclude.list"]
    );
    assert_eq!(
        refused("column.mask.hash.SHA-256.with.salt.secret=a"),
        ["column.mask.hash"]
    );
    assert_eq!(
        refused("database.channelBinding=require"),
        ["database.channelBinding"]
    );
    assert_eq!(
        refused("driver.channelBinding=require"),
        ["driver.channelBinding"]
    );
    assert_eq!(
        refused("driver.sslmode=verify-ca database.sslmode=prefer"),
        ["driver.sslmode"]
    );
    assert_eq!(refused("message.key.columns=a"), ["message.key.columns"]);
}

#[test]
fn lists_cover_names_that_are_not_ascii() {
    let shows = |list: &str, column: &str| {
        settings(&format!("column.exclude.list={list}"))
            .capture
            .selection
            .columns
            .accepts(column)
            .ok()
            .unwrap()
    };
    assert!(!shows(
        r"public\.t\.\w{1,63}_secret",
        "public.t.größe_secret"
    ));
    assert!(!shows(r".*\.ÜBERWEISUNG", "public.t.überweisung"));
    assert!(!shows(r".*secret", "public.t.a\rsecret"));
    assert!(shows(r"public\.t\.\w+_secret", "public.t.größe"));
    assert!(shows(
        r"(?-U)public\.t\.\w+_secret",
        "public.t.größe_secret"
    ));

    let masked = settings(r"column.mask.with.3.chars=.*\.ПАРОЛЬ\d");
    assert_eq!(
        masked.capture.selection.mask_of("public.t.пароль٣").ok(),
        Some(Some(Mask::Stars(3)))
    );

    let included = settings(r"table.include.list=public\.\w+");
    assert_eq!(included.captures("public", "注文").ok(), Some(true));
}

#[test]
fn quoted_text_is_plain_in_every_pattern() {
    type Matches = fn(&Settings, &str) -> frame::Result<bool>;

    let cases: [(&str, Matches); 8] = [
        (r"schema.include.list=\Qa.b\E", |all, name| {
            all.captures(name, "t")
        }),
        (r"table.include.list=\Qa.b\E", |all, name| {
            Ok(all.capture.selection.tables.accepts(name)?)
        }),
        (r"column.exclude.list=\Qa.b\E", |all, name| {
            Ok(!all.capture.selection.columns.accepts(name)?)
        }),
        (r"message.prefix.include.list=\Qa.b\E", |all, name| {
            Ok(all.messages.accepts(name)?)
        }),
        (r"column.mask.with.3.chars=\Qa.b\E", |all, name| {
            Ok(all.capture.selection.mask_of(name)?.is_some())
        }),
        (r"snapshot.include.collection.list=\Qa.b\E", |all, name| {
            Ok(names::matches_any(&all.capture.snapshot.tables, name)?)
        }),
        (r"message.key.columns=\Qa.b\E:id", |all, name| {
            Ok(names::matches_any(
                &all.capture.selection.keys,
                &format!("{name}.id"),
            )?)
        }),
        (
            r"replica.identity.autoset.values=\Qa.b\E:FULL",
            |all, name| Ok(names::matches(&all.slot.identities[0].tables, name)?),
        ),
    ];

    for (line, matches) in cases {
        let settings = settings(line);
        assert_eq!(
            ["a.b", "axb"].map(|name| matches(&settings, name).ok()),
            [Some(true), Some(false)],
            "{line}"
        );
    }
}

#[test]
fn patterns_match_whole_names_and_names_are_adjusted() {
    let selection = &settings(r"table.include.list=public\.a{1,2},.*\.B");
    assert_eq!(
        ["aa", "aaa", "b", "ab"].map(|name| selection.captures("public", name).ok().unwrap()),
        [true, false, true, false]
    );

    let list = r"table.include.list=public\.(?!tmp_)\w+,\Qpublic.a,(b\E,.*(?=x)(x+x+)+y";
    let selection = &settings(list);
    let endless = format!("-{}", "x".repeat(60));
    assert_eq!(
        ["Orders", "tmp_orders", "a,(b", &endless]
            .map(|name| selection.captures("public", name).ok()),
        [Some(true), Some(false), Some(true), None]
    );

    assert_eq!(
        names::topic("p.other one.Odd-\"Name"),
        "p.other_one.Odd-_Name"
    );
    assert_eq!(Adjustment::Underscores.apply("1st.a-b", false), "_1st_a_b");
    assert_eq!(
        Adjustment::Unicode.apply("a_b.c d", true),
        "a_u005fb.c_u0020d"
    );
}
