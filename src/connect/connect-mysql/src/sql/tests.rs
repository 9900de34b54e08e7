//! Statements without a server. `tests/integration/test_mysql.py` compares the tables that follow
//! from `fixtures/tables.sql` with those of a real one.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::{Declaration, Name, Session, Statement, Tables};
use crate::connection::quote_name;
use crate::definition::TableName;

fn parse(text: &str, sql_mode: u64) -> Statement {
    let session = Session {
        database: "own".to_owned(),
        sql_mode,
        ..Session::default()
    };
    Statement::parse(text, &session)
}

fn summary(statement: Statement) -> String {
    let id = |name: &Name| format!("{}.{}", name.database, name.table.as_deref().unwrap_or("*"));
    match statement {
        Statement::Write { targets, .. } => {
            format!("write {}", Vec::from_iter(targets.iter().map(id)).join(" "))
        }
        Statement::Schema { name, .. } => format!("schema {}", id(&name)),
        Statement::Truncate(table) => format!("truncate {}", table.id()),
        other => format!("{other:?}"),
    }
}

/// The table `t` after statements with semicolons between them.
fn table_after(script: &str) -> Option<Declaration> {
    let mut tables = Tables::default();
    for text in script.split(';') {
        for change in parse(text, 0).changes() {
            tables.apply(change);
        }
    }
    tables.get(&TableName::new("own", "t")).cloned()
}

#[test]
fn statements_are_told_by_their_words() {
    let cases = r#"
        XA START X'78',X'',1 => Begin
        ROLLBACK TO `s` => Rollback { is_end: false }
        /* x */ insert ignore into t values (1) => write own.t
        REPLACE INTO o.sums SELECT count(*) FROM t => write o.sums
        LOAD DATA INFILE 'into' IGNORE INTO TABLE `t` => write own.t
        UPDATE o.a x JOIN t ON x.set = t.i SET x.n = (SELECT 1, 2) => write o.a
        UPDATE o.a, (t AS y JOIN u) SET y.n = 1 ORDER BY a, b => write own.t
        UPDATE o.a JOIN t USING (i) SET n = 1 => write o.a own.t
        WITH c AS (SELECT 1 FROM t) DELETE FROM o.a WHERE 1 => write o.a
        DELETE y.* FROM o.a LEFT JOIN t y USING (i) => write own.t
        DELETE FROM o.a USING t, o.a => write o.a
        SELECT `o`.`f`(1) => write o.*
        truncate `a``b` . "c" => truncate a`b.c
        TRUNCATE 1a.2e3 => truncate 1a.2e3
        /*!40000 ALTER TABLE t DISABLE KEYS */ => schema own.t
        CREATE TABLE t SELECT 1 => write own.t
        CREATE TABLE t (a int) ((TABLE u)) => write own.t
        CREATE TABLE t (`select` int COMMENT 'a\' select') => schema own.t
        CREATE TABLE o.select (a text COMMENT "or \") select\"") => schema o.select
        RENAME TABLE old TO t => schema own.t
        CREATE UNIQUE INDEX i ON t (a) => schema own.t
        CREATE ALGORITHM=MERGE DEFINER=`a`@`%` SQL SECURITY DEFINER VIEW `t` AS => schema own.t
        DROP DATABASE IF EXISTS é => schema é.*
        ALTER DATABASE CHARACTER SET latin1 => schema own.*
        CREATE USER 'a' IDENTIFIED BY 'b' => Other
        DROP TEMPORARY TABLE t => Other"#;

    for case in cases.trim().lines() {
        let (text, expected) = case.split_once(" => ").unwrap();
        assert_eq!(summary(parse(text, 0)), expected, "{text}");
    }
}

#[test]
fn a_change_that_cannot_be_followed_makes_its_table_unknown() {
    let after = |script: &str| table_after(&format!("CREATE TABLE t (a int); {script}"));
    assert!(after("ALTER TABLE t ENGINE = InnoDB").is_some());

    assert_eq!(after("ALTER TABLE t ADD b vector(3)"), None);
    assert_eq!(after("ALTER TABLE t ADD a int"), None);
    assert_eq!(
        after("ALTER TABLE t DROP b; CREATE TABLE IF NOT EXISTS t (c int)"),
        None
    );
    assert_eq!(after("RENAME TABLE t TO old, other TO t"), None);
}

#[test]
fn a_stored_declaration_stays_readable() {
    let stored = r#"{
        "columns": [{
            "name": "a", "family": {"Integer": 4}, "sizes": [5], "labels": [], "is_required": true,
            "is_virtual": false, "default": {"Number": "-1"}, "time_zone": null
        }],
        "indexes": [{"name": "PRIMARY", "is_unique": true, "parts": [{"column": "a", "prefix_length": null}]}]
    }"#;
    let declared = table_after("CREATE TABLE t (a int(5) DEFAULT -1 PRIMARY KEY)");
    assert_eq!(Some(serde_json::from_str(stored).unwrap()), declared);
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(51),
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_quoted_name_comes_back_in_any_mode(name in "\\PC{0,9}", rest in "[ -~é\n]{0,30}", sql_mode: u64) {
        let text = format!("TRUNCATE {} , {rest}", quote_name(&name));
        prop_assert_eq!(parse(&text, sql_mode), Statement::Truncate(TableName::new("own", &name)));
    }

    #[test]
    fn damaged_statements_give_no_key_that_can_be_null(swaps in vec(any::<(Index, Index)>(), 1..40)) {
        let mut script = include_bytes!("../../fixtures/tables.sql").to_vec();
        let length = script.len();
        for (one, other) in swaps {
            script.swap(one.index(length), other.index(length));
        }
        crate::fuzz::read_statements(&script);
    }
}
