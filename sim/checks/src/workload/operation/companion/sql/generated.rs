//! A generated program as statements. Each stage is one persistent query, whose sources `l` and `r`
//! and whose result have the key `k` and the value `v`.

use milena_sql::Sandbox;

use super::input::now_ms;
use crate::plan::companions::PARTITIONS;
use crate::workload::operation::companion::program::{
    Emit, Fold, JOIN_FACTOR, Join, Operator, Partitions, Program, Route, Row, Stage, latest,
};
use crate::workload::operation::companion::user::User;

/// The statements that declare the sources of `stage`, and start its query.
pub(super) fn statements(stage: &Stage) -> String {
    let operator = stage.program.operator;
    let mut statements = vec![
        "SET 'processing.guarantee' = 'exactly_once_v2';".to_owned(),
        "SET 'auto.offset.reset' = 'earliest';".to_owned(),
    ];

    let (kind, key) = if operator.reads_tables() {
        ("TABLE", "PRIMARY KEY")
    } else {
        ("STREAM", "KEY")
    };
    for topic in &stage.inputs {
        statements.push(format!(
            "CREATE {kind} IF NOT EXISTS {} (k BIGINT {key}, v BIGINT) \
             WITH (kafka_topic='{topic}', partitions={PARTITIONS}, value_format='DELIMITED');",
            source(topic)
        ));
    }

    let kind = if operator.aggregates_stream() {
        "TABLE"
    } else {
        kind
    };
    statements.push(format!(
        "CREATE {kind} IF NOT EXISTS `{}` AS {};",
        stage.output,
        select(stage)
    ));
    statements.join(" ")
}

/// The name under which `topic` is read. The stage that writes it has taken its plain name.
fn source(topic: &str) -> String {
    format!("`{topic}-source`")
}

fn select(stage: &Stage) -> String {
    let program = stage.program;
    let operator = program.operator;
    let from = format!("FROM {} l", source(&stage.inputs[0]));
    let filter = match program.filter {
        0 => String::new(),
        filter => format!(" WHERE l.v % {filter} <> 0"),
    };

    let value = format!("(l.v + {})", program.add);
    let has_new_key = program.route != Route::Direct
        || matches!(operator, Operator::Regroup | Operator::ForeignJoin);
    let key = if has_new_key {
        format!("{value} % {}", program.keys)
    } else {
        "l.k".to_owned()
    };

    if operator == Operator::Copy {
        let partition = if has_new_key {
            format!(" PARTITION BY {key}")
        } else {
            String::new()
        };
        return format!("SELECT {key} AS k, {value} AS v {from}{filter}{partition}");
    }

    let window = window(program);
    if operator.has_two_inputs() {
        let (join, result_key) = match program.join {
            Join::Inner if operator == Operator::StreamJoin => ("INNER", "r.k"),
            Join::Inner => ("INNER", "l.k"),
            Join::Left => ("LEFT", "l.k"),
            Join::Outer => ("FULL", "ROWKEY"),
        };
        let both = format!("COALESCE({value}, 0) * {JOIN_FACTOR} + COALESCE(r.v, 0)");
        let right = source(&stage.inputs[1]);
        return format!(
            "SELECT {result_key} AS k, {both} AS v {from} \
             {join} JOIN {right} r{window} ON {key} = r.k{filter}"
        );
    }

    let aggregate = match program.fold {
        Fold::Count => "COUNT(*)".to_owned(),
        Fold::Sum => format!("SUM{value}"),
    };
    let having = match program.having {
        0 if operator == Operator::Regroup => format!(" HAVING {aggregate} <> 0"),
        0 => String::new(),
        having => format!(" HAVING {aggregate} % {having} <> 0"),
    };
    let emit = if program.emit == Emit::Final {
        "FINAL"
    } else {
        "CHANGES"
    };
    format!(
        "SELECT {key} AS k, {aggregate} AS v {from}{window}{filter} \
         GROUP BY {key}{having} EMIT {emit}"
    )
}

/// The clause for the windows of an aggregation or a join.
fn window(program: Program) -> String {
    let size = format!("{} MILLISECONDS", program.size_ms);
    let advance = format!("ADVANCE BY {} MILLISECONDS", program.advance());
    let grace = format!("GRACE PERIOD {} MILLISECONDS", program.grace());
    match program.operator {
        Operator::Tumbling => format!(" WINDOW TUMBLING (SIZE {size}, {grace})"),
        Operator::Hopping => format!(" WINDOW HOPPING (SIZE {size}, {advance}, {grace})"),
        Operator::Session => format!(" WINDOW SESSION ({size}, {grace})"),
        Operator::StreamJoin => format!(" WITHIN {size} {grace}"),
        _ => String::new(),
    }
}

/// The sandbox has a task for each partition, and puts each key where a producer puts it.
pub(super) fn drive(user: &User, stage: &Stage, inputs: &[Partitions]) -> Vec<Row> {
    let operator = stage.program.operator;
    let mut script = vec![statements(stage)];
    for (topic, partitions) in stage.inputs.iter().zip(inputs) {
        // `INSERT` cannot write a tombstone, so a table gets only the rows that it ends with.
        let events = if operator.reads_tables() {
            latest(partitions)
        } else {
            partitions.concat()
        };
        for event in events {
            let Some(value) = event.value else { continue };
            script.push(format!(
                "INSERT INTO {} (ROWTIME, k, v) VALUES ({}, {}, {value});",
                source(topic),
                event.time,
                event.key
            ));
        }
    }

    let key = match operator {
        Operator::Session => "k, WINDOWEND, WINDOWSTART",
        Operator::Tumbling | Operator::Hopping => "k, WINDOWSTART",
        _ => "k",
    };
    script.push(format!("SELECT ROWTIME, v, {key} FROM `{}`;", stage.output));

    let result = Sandbox::new(&user.runtime, now_ms(user)).run(&script.join("\n"));
    let number = |cell: &String| cell.parse::<i64>().expect("each cell is a number");
    let mut rows = Vec::new();
    for cells in result.expect("the test driver runs every query") {
        rows.push(Row {
            time: number(&cells[0]),
            value: Some(number(&cells[1])),
            key: cells[2..].iter().map(number).collect(),
        });
    }
    rows
}
