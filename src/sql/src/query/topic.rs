//! The columns of a topic that no statement has defined, from a sample of its records.

use std::collections::BTreeSet;

use milena_client::registry::RecordPart;
use milena_client::{Record, TopicName};
use milena_sql_core::ast::{ColumnRole, Name, Query, SelectItem, SourceKind};
use milena_sql_core::{SqlError, SqlType, closest};

use crate::catalogue::{Catalogue, PSEUDO_COLUMNS, Source, SourceColumn};
use crate::error::{Result, refuse};
use crate::format::json_read::Parser;
use crate::format::{Encoding, Format, infer};
use crate::services::Services;

const SAMPLED_COLUMNS_MAX: usize = 1000;

/// The topic with exactly this name, or else the only one that differs in case.
pub fn find<'a>(
    name: &Name,
    topics: impl Iterator<Item = &'a TopicName> + Clone,
    catalogue: &Catalogue,
) -> Result<TopicName> {
    let similar =
        Vec::from_iter(topics.clone().filter(|topic| topic.as_str().eq_ignore_ascii_case(&name.written)));
    match (similar.iter().find(|topic| topic.as_str() == name.written), &similar[..]) {
        (Some(topic), _) | (None, [topic]) => Ok((*topic).clone()),
        (None, []) => {
            let error =
                SqlError::new(name.at, format!("There is no stream, table or topic {}.", name.written));
            let names = catalogue
                .sources
                .keys()
                .map(String::as_str)
                .chain(topics.map(|it| it.as_str()).collect::<Vec<_>>());
            Err(error.suggest(&name.written, names).into())
        }
        (None, [one, other, ..]) => {
            refuse!(name.at; "{} could be the topic {one} or {other}. Write it exactly.", name.written)
        }
    }
}

/// The names of the fields, in the order in which they first occur. `None` if the values are not mostly JSON objects.
fn json_fields(values: &[&[u8]]) -> Option<Vec<String>> {
    let (mut names, mut seen, mut objects) = (Vec::new(), BTreeSet::new(), 0);
    for value in values {
        let (mut parser, mut own) = (Parser::new(value, false), Vec::new());
        let parsed = parser.object(|parser, name| {
            own.push(String::from_utf8_lossy(name).into_owned());
            parser.skip()
        });
        if parsed.is_ok() {
            objects += 1;
            // names that differ in case are one column, unless a record has both
            let mut in_record = BTreeSet::new();
            for name in own.into_iter().take(SAMPLED_COLUMNS_MAX) {
                let (is_new, is_second) =
                    (seen.insert(name.to_ascii_uppercase()), !in_record.insert(name.to_ascii_uppercase()));
                if names.len() < SAMPLED_COLUMNS_MAX && (is_new || is_second && !names.contains(&name)) {
                    names.push(name);
                }
            }
        }
    }
    (objects * 2 >= values.len()).then_some(names)
}

/// The format and the columns of the values.
async fn value_columns(
    services: &dyn Services,
    sample: &[Record],
) -> Result<(Format, Vec<(String, SqlType)>)> {
    let untyped = |names: Vec<String>| names.into_iter().map(|name| (name, SqlType::Any)).collect();
    let values = Vec::from_iter(sample.iter().filter_map(|record| record.value.as_deref()));
    let ids =
        sample.iter().filter_map(|it| Some(RecordPart::Value.split(it.value.as_deref()?, &it.headers)?.0));
    let ids = Vec::from_iter(ids.filter(|id| *id != milena_schema::SchemaId::Id(0)));
    // ids grow, so the highest is probably the latest version
    if let Some(id) = ids.iter().max().filter(|_| ids.len() * 2 > values.len()) {
        let schema = services.schema(*id).await?;
        match infer(&schema, None, true) {
            Ok(SqlType::Struct(fields)) => {
                return Ok((
                    Format::of_schema(&schema),
                    fields.iter().map(|it| (it.name.clone(), it.ty.clone())).collect(),
                ));
            }
            Err(_) => {
                return Ok((Format::of_schema(&schema), untyped(schema.field_names().into_iter().collect())));
            }
            Ok(_) => {}
        }
    } else if let Some(names) = json_fields(&values) {
        return Ok((Format::Json, untyped(names)));
    }
    Ok((Format::None, untyped(vec!["ROWVAL".to_owned()])))
}

/// The names of columns that `query` reads, except for those that its select list defines.
fn names_in(query: &Query) -> Vec<&Name> {
    let (mut names, mut aliases) = (Vec::new(), Vec::new());
    for item in &query.select {
        if let SelectItem::Expr { expr, alias } = item {
            names.extend(expr.columns());
            aliases.extend(alias);
        }
    }
    names.extend(query.filter.iter().chain(&query.partition_by).flat_map(|expr| expr.columns()));
    let later = query.group_by.iter().chain(&query.having).chain(query.order_by.iter().map(|it| &it.expr));
    names.extend(later.flat_map(|expr| expr.columns()).filter(|(_, name)| !aliases.contains(name)));
    names.into_iter().map(|(_, name)| name).collect()
}

/// The topic as a stream, and the slots of the fields that the query names although the sample lacks them.
pub async fn define(
    services: &dyn Services,
    topic: TopicName,
    sample: &[Record],
    query: &Query,
) -> Result<(Source, Vec<usize>)> {
    let (format, mut fields) = value_columns(services, sample).await?;
    let is_pseudo =
        |name: &str| PSEUDO_COLUMNS[..3].iter().chain(&["ROWKEY"]).any(|it| it.eq_ignore_ascii_case(name));
    fields.retain(|(name, _)| !is_pseudo(name));
    let names = names_in(query);
    let has_key =
        sample.iter().any(|record| record.key.is_some()) || names.iter().any(|name| name.text == "ROWKEY");
    let (first, mut unsampled) = (3 + usize::from(has_key), Vec::new());
    for name in names
        .into_iter()
        .filter(|name| format == Format::Json && !PSEUDO_COLUMNS.contains(&name.text.as_str()))
    {
        if is_pseudo(&name.text) || fields.iter().any(|(field, _)| field.eq_ignore_ascii_case(&name.written))
        {
            continue;
        }
        let sampled = fields[..fields.len() - unsampled.len()].iter().map(|(field, _)| field.as_str());
        if let Some(meant) = closest(&name.written, sampled).filter(|_| !name.quoted) {
            refuse!(name.at; "No sampled record of {topic} has the field {0}. Did you mean {meant}? If not, write `{0}`.", name.written);
        }
        unsampled.push(first + fields.len());
        fields.push((name.written.clone(), SqlType::Any));
    }
    // a number of 8 bytes starts as a schema id does
    let mut keys = sample.iter().filter_map(|record| record.key.as_deref()).peekable();
    let are_numbers = format.in_registry().is_none()
        && keys.peek().is_some()
        && keys.all(|key| key.len() == 8 && matches!(key[0], 0..32 | 255));
    let (key_format, ty) =
        if are_numbers { (Format::Kafka, SqlType::BigInt) } else { (Format::None, SqlType::Any) };
    let key = has_key.then(|| SourceColumn { name: "ROWKEY".to_owned(), ty, role: ColumnRole::Key });
    let values = fields.into_iter().map(|(name, ty)| SourceColumn { name, ty, role: ColumnRole::Value });
    let source = Source {
        name: topic.to_string(),
        kind: SourceKind::Stream,
        topic,
        columns: key.into_iter().chain(values).collect(),
        key: Encoding::new(key_format),
        value: Encoding::new(format),
        window: None,
        timestamp: None,
        options: Default::default(),
        is_read_only: true,
        is_topic: true,
        statement: String::new(),
    };
    Ok((source, unsampled))
}
