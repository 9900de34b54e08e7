//! Properties of the parser, the evaluation and the encodings. A failure prints its smallest input
//! and its seed.

use milena_sql_core::{
    Column, Context, Decimal, Env, FunctionKind, Scope, SqlType, Value, functions, parse,
    parse_expression, split,
};
use proptest::prelude::*;
use proptest::sample::{Index, select};

use crate::cases::conforms;

/// Literals and columns of every type, with values at the ends of their ranges.
const LEAVES: [&str; 40] = [
    "NULL",
    "true",
    "0",
    "1",
    "-1",
    "3",
    "2147483647",
    "-2147483648",
    "9223372036854775807",
    "-9223372036854775808",
    "0.5",
    "-99.95",
    "9.9",
    "5.",
    "1e308",
    "-2.5e-3",
    "(0e0 / 0)",
    "''",
    "'é😀'",
    "'a,b'",
    "'12'",
    "'%'",
    "'(a*)|'",
    "'hex'",
    "'yyyy-MM-dd[ HH]'",
    "'Europe/Paris'",
    "'[1, {\"a\": 2}]'",
    "'$[1].a'",
    "'2026-01-31'",
    "'x://h:1/p?a=b'",
    "TO_BYTES('00ff00ff', 'hex')",
    "FROM_UNIXTIME(9223372036854775807)",
    "FROM_UNIXTIME(-9223372036854775808)",
    "FROM_DAYS(-2147483648)",
    "TIME '23:59:59'",
    "ARRAY[1, NULL]",
    "ARRAY['a']",
    "MAP('a' := 1.5)",
    "d",
    "t.`s s`",
];

const FORMS: [&str; 31] = [
    "($ + $)",
    "($ - $)",
    "($ * $)",
    "($ / $)",
    "($ % $)",
    "$ || $",
    "(- $)",
    "($ < $)",
    "($ = $)",
    "($ IS DISTINCT FROM $)",
    "($ AND NOT $ OR $)",
    "($ IS NOT NULL)",
    "($ NOT BETWEEN $ AND $)",
    "($ IN ($, $))",
    "($ LIKE $ ESCAPE '%')",
    "CASE WHEN $ THEN $ ELSE $ END",
    "CASE $ WHEN $ THEN $ END",
    "CAST($ AS STRING)",
    "CAST($ AS DECIMAL(3, 1))",
    "CAST($ AS INT)",
    "CAST($ AS DATE)",
    "($)[$]",
    "($)->a",
    "ARRAY[$, $]",
    "MAP($ := $)",
    "STRUCT(a := $, `b c` := $)",
    "TRANSFORM($, x => ARRAY[x, $])",
    "REDUCE($, $, (s, x) => s + x)",
    "($ - INTERVAL 3 DAYS)",
    "($ AT TIME ZONE '+2')",
    "TIMESTAMPADD(DAYS, $, $)",
];

fn expression() -> impl Strategy<Value = String> {
    select(&LEAVES[..])
        .prop_map(str::to_owned)
        .prop_recursive(3, 12, 3, |inner| {
            (select(&FORMS[..]), [inner.clone(), inner.clone(), inner]).prop_map(
                |(form, operands)| {
                    let mut parts = form.split('$');
                    let first = parts.next().unwrap().to_owned();
                    parts.zip(operands).fold(first, |text, (part, operand)| {
                        format!("{text}({operand}){part}")
                    })
                },
            )
        })
}

fn leaf() -> impl Strategy<Value = Value> {
    let edges = select(vec![0, 1, -1, 1 << 53, (1 << 53) + 1, i64::MAX, i64::MIN]);
    prop_oneof![
        select(vec![
            Value::Null,
            true.into(),
            f64::NAN.into(),
            (-0.0).into(),
            f64::INFINITY.into(),
            0.5.into()
        ]),
        (-1..2).prop_map(Value::Int),
        edges.clone().prop_map(Value::BigInt),
        edges
            .clone()
            .prop_map(|number| Value::Double(number as f64)),
        edges.prop_map(|number| Decimal::parse(&format!("{number}.0")).unwrap().into()),
        select(vec!["0.5", "0.50", "0.1", "0.10", "9223372036854775808"])
            .prop_map(|text| Decimal::parse(text).unwrap().into()),
        "[aé]{0,2}".prop_map(Value::from),
        select(vec![
            Value::Date(1),
            Value::Time(1),
            Value::Timestamp(1),
            Value::Bytes(vec![1].into())
        ]),
    ]
}

fn value() -> impl Strategy<Value = Value> {
    leaf().prop_recursive(2, 4, 2, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::array),
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::structure),
            prop::collection::vec((inner.clone(), inner), 0..3).prop_map(Value::map),
        ]
    })
}

fn scope() -> Scope {
    Scope::new(vec![
        Column::new("D", SqlType::Any),
        Column::new("s s", SqlType::String).of("T"),
    ])
}

fn without_structs(value: Value) -> Value {
    if format!("{value:?}").contains("Struct") {
        Value::Null
    } else {
        value
    }
}

/// What binds must not panic, and must give a value of its type. Returns whether it gave a value.
fn evaluates_to_its_type(text: &str, row: &[Value]) -> bool {
    let bound = parse_expression(text, &Context::default()).and_then(|expr| scope().bind(&expr));
    let Ok(bound) = bound else { return false };

    let result = bound.eval(row, &Env::new(0, 0));
    result
        .inspect(|value| {
            assert!(
                conforms(value, bound.ty()),
                "{text} gives {value:?} as {}",
                bound.ty()
            )
        })
        .is_ok()
}

fn key(value: &Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    value.encode_key(&mut bytes);
    bytes
}

/// The leaves that each kind of parameter takes, so that most calls get past the check of types.
fn arguments_for(parameter: &str) -> Vec<&'static str> {
    let fits = |leaf: &&str| {
        let ty = scope().bind(&crate::expr(leaf)).unwrap().ty().clone();
        match parameter.trim_end_matches(['?', '.']) {
            _ if matches!(ty, SqlType::Null | SqlType::Any) => true,
            "T" | "C" | "ANY" => true,
            "N" | "DOUBLE" => ty.is_number(),
            name => ty.base_name().starts_with(name.split('<').next().unwrap()),
        }
    };

    if parameter == "UNIT" {
        vec!["DAYS", "MILLISECONDS"]
    } else {
        LEAVES.into_iter().filter(fits).collect()
    }
}

#[test]
fn functions_take_extreme_arguments() {
    let mut choices = std::collections::BTreeMap::new();
    let mut state = 1u64;
    let mut calls = 0;
    let mut values = 0;
    for info in
        functions().filter(|info| info.kind == FunctionKind::Scalar && info.category != "LAMBDA")
    {
        for (parameters, _) in info.variants().iter().cycle().take(40) {
            let arguments = parameters.iter().map(|parameter| {
                let all = choices
                    .entry(*parameter)
                    .or_insert_with(|| arguments_for(parameter));
                state = state
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                all[(state >> 33) as usize % all.len()]
            });
            let call = format!("{}({})", info.name, Vec::from_iter(arguments).join(", "));
            values += usize::from(evaluates_to_its_type(&call, &["7".into(), "a".into()]));
            calls += 1;
        }
    }

    assert!(
        values > calls / 2,
        "only {values} of {calls} calls gave a value"
    );
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_text_parses_or_has_an_error_inside_it(text in "(\\PC|[ \n';`\"$*/{}.e1-]|SELECT |\\$\\{a\\}){0,40}") {
        let context = Context { variables: [("a".to_owned(), text.clone())].into(), ..Context::default() };
        if let Err(error) = parse(&text, &context) {
            let line = text.split('\n').nth(error.at.line as usize - 1).unwrap();
            prop_assert!((1..=line.chars().count() + 1).contains(&(error.at.column as usize)));
        }
        prop_assert!(split(&text).unwrap_or_default().iter().all(|part| !part.is_empty()));
    }

    #[test]
    fn damaged_statements_that_parse_print_to_themselves(
        line in select(crate::scripts::statement_lines()), edits in any::<[(Index, Index); 2]>(), count in 0..=2usize,
    ) {
        let mut words = Vec::from_iter(line.1.split(" => ").next().unwrap().split(' '));
        for (from, to) in &edits[..count] {
            let word = *from.get(&words);
            let place = to.index(words.len());
            words[place] = word;
        }
        for parsed in parse(&words.join(" "), &Context::default()).unwrap_or_default() {
            let printed = parsed.statement.to_string();
            prop_assert_eq!(parse(&printed, &Context::default())?[0].statement.to_string(), printed);
        }
    }

    #[test]
    fn expressions_print_to_themselves_and_evaluate_to_their_types(text in expression(), dynamic in value()) {
        let parsed = crate::expr(&text);
        prop_assert_eq!(crate::expr(&parsed.to_string()), parsed);
        evaluates_to_its_type(&text, &[without_structs(dynamic), "é".into()]);
    }

    #[test]
    fn patterns_paths_json_and_urls_take_any_text(
        a in "(\\PC|[\\[\\]{}()\\\\\"':,$.%/+0-9-]|[yMdHSXZzVE]{1,4}|\\\\[pQd]|a://){0,8}", b in "(\\PC|[0-9+:$\\\\-]){0,8}",
    ) {
        let calls = [
            "PARSE_TIMESTAMP(d, `s s`)", "PARSE_DATE(d, `s s`)", "FORMAT_TIMESTAMP(FROM_UNIXTIME(1), `s s`)",
            "CONVERT_TZ(FROM_UNIXTIME(1), d, `s s`)", "REGEXP_REPLACE(d, `s s`, d)", "EXTRACTJSONFIELD('[1]', '$' + `s s`)",
            "JSON_CONCAT(`s s`)", "URL_EXTRACT_PORT(`s s`)", "CAST(d AS TIMESTAMP)", "CAST(d AS DECIMAL(9, 2))", "d LIKE `s s`",
        ];
        for call in calls {
            evaluates_to_its_type(call, &[b.as_str().into(), a.as_str().into()]);
        }
    }

    #[test]
    fn the_order_is_total_and_keys_agree_with_it(
        leaves in prop::collection::vec(leaf(), 12), nested in prop::collection::vec(value(), 3),
    ) {
        let mut sorted = [leaves, nested].concat();
        sorted.sort();
        for (index, a) in sorted.iter().enumerate() {
            for b in &sorted[index..] {
                prop_assert!(a <= b && a.cmp(b) == b.cmp(a).reverse(), "{a:?} {b:?}");
                prop_assert_eq!(a == b, key(a) == key(b), "{:?} {:?}", a, b);
            }
        }
    }

    #[test]
    fn values_decode_exactly_and_only_when_whole(value in value(), noise in prop::collection::vec(0..16u8, 0..30)) {
        let mut bytes = Vec::new();
        value.encode(&mut bytes);
        prop_assert!(Value::decode(&mut &bytes[..bytes.len() - 1]).is_none());
        bytes.extend(&noise);
        let mut rest = &bytes[..];
        prop_assert_eq!(format!("{:?}", Value::decode(&mut rest)), format!("{:?}", Some(value)));
        prop_assert_eq!(rest, &noise[..]);
        prop_assert!(Value::decode(&mut rest).is_none() || rest.len() < noise.len());
    }
}
