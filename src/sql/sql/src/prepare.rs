//! What happens before a statement goes into the log: columns come from the registry, the statement
//! is tried on a copy of the catalogue, and its topic and schemas are created.

use std::sync::Arc;

use milena_client::NewTopic;
use milena_schema::{Schema, SchemaId};
use milena_sql_core::ast::{
    ColumnDefinition, ColumnRole, CreateSource, Name, SourceKind, Statement,
};
use milena_sql_core::{Field, Parsed, SqlType};
use milena_streams::Topology;

use crate::catalogue::{Applied, Catalogue, Command, Persistent, define};
use crate::error::{Result, refuse};
use crate::format::{Format, KnownSchemas, Part, Writer, infer};
use crate::plan::{KeyComparison, Plan, RowWriter, Surroundings, Target, topology};
use crate::services::Services;
use crate::settings::Properties;
use crate::source::Source;

/// A statement that is valid now.
pub struct Prepared {
    pub command: Command,
    pub expected: Applied,
    /// The query that it starts or replaces.
    pub query: Option<Arc<Persistent>>,
}

fn subject(source: &Source, part: &Part) -> String {
    format!("{}-{}", source.topic, part.name())
}

/// The schema with the id that the statement gives, or else the latest of the topic.
async fn registered(
    services: &dyn Services,
    source: &Source,
    part: &Part,
) -> Result<Option<(i32, Schema)>> {
    let found = match part.encoding.schema_id {
        Some(id) => Some((id, services.schema(SchemaId::Id(id)).await?)),
        None => services.latest(&subject(source, part)).await?,
    };

    if let Some((id, schema)) = found
        .as_ref()
        .filter(|(_, schema)| Format::of_schema(schema) != part.encoding.format)
    {
        let found = Format::of_schema(schema).name();
        let wanted = part.encoding.format.name();
        refuse!(
            "The schema {id} for {} has the format {found}, not {wanted}.",
            subject(source, part)
        );
    }

    Ok(found)
}

/// The statement with the columns of the registered schemas, for a key or value that has none.
async fn with_columns(
    services: &dyn Services,
    create: &CreateSource,
    properties: &Properties,
) -> Result<CreateSource> {
    let source = define::declared(create, "", properties)?;
    let mut create = create.clone();
    for part in [source.key_part(), source.value_part()] {
        let keeps_case = part.encoding.schema_id.is_some();
        if part.encoding.format.in_registry().is_none() || !part.fields.is_empty() {
            continue;
        }

        let Some((_, schema)) = registered(services, &source, &part).await? else {
            if part.is_key && create.kind == SourceKind::Stream {
                continue;
            }
            refuse!(create.name.at; "The registry has no schema for the subject {}. Register one, or list the columns.",
                subject(&source, &part));
        };

        let is_bare = part.encoding.format != Format::Protobuf
            && !part.encoding.wraps.unwrap_or(!part.is_key);
        let fields = match infer(&schema, part.encoding.schema_name.as_deref(), keeps_case)? {
            ty if is_bare => vec![(if part.is_key { "ROWKEY" } else { "ROWVAL" }.to_owned(), ty)],
            SqlType::Struct(fields) => fields
                .iter()
                .map(|it| (it.name.clone(), it.ty.clone()))
                .collect(),
            _ => refuse!(
                "The schema of {} is not a record. Set WRAP_SINGLE_VALUE=false.",
                subject(&source, &part)
            ),
        };

        let key = if create.kind == SourceKind::Table {
            ColumnRole::PrimaryKey
        } else {
            ColumnRole::Key
        };
        let (role, at) = if part.is_key {
            (key, 0)
        } else {
            (ColumnRole::Value, create.columns.len())
        };
        let column = |(name, ty): (String, _)| ColumnDefinition {
            name: Name::exact(&name),
            ty,
            role: role.clone(),
        };
        create
            .columns
            .splice(at..at, fields.into_iter().map(column));
    }

    if create.columns.is_empty() {
        refuse!(create.name.at; "The statement does not define any columns, and its format has no schema to give them.");
    }

    Ok(create)
}

/// A column that the chosen schema lacks would be lost, and one of another type would make every
/// record fail.
fn check_fields(part: &Part, (id, schema): &(i32, Schema)) -> Result<()> {
    let Ok(SqlType::Struct(fields)) = infer(schema, part.encoding.schema_name.as_deref(), true)
    else {
        return Ok(());
    };

    let SqlType::Struct(columns) = part.ty() else {
        refuse!(
            "The schema {id} is a record, but the {} is not.",
            part.name()
        )
    };

    let is_in_schema = |column: &&Field| {
        fields.iter().any(|it| {
            it.name.eq_ignore_ascii_case(&column.name) && it.ty.base_name() == column.ty.base_name()
        })
    };

    match columns.iter().find(|column| !is_in_schema(column)) {
        Some(Field { name, ty }) => {
            refuse!("The schema {id} has no field {name} of the type {ty}.")
        }
        None => Ok(()),
    }
}

/// Writes with the registered schema if that has the same columns. Otherwise it registers one for
/// them.
async fn writer(services: &dyn Services, source: &Source, part: &Part) -> Result<Writer> {
    let Some(own) = part
        .schema(&source.name)?
        .filter(|_| part.encoding.format.in_registry().is_some())
    else {
        return Writer::new(part, None);
    };

    let fits = |(_, schema): &(i32, Schema)| {
        let ty = infer(schema, part.encoding.schema_name.as_deref(), false);
        part.encoding.schema_id.is_some() || ty.is_ok_and(|ty| ty == part.ty())
    };

    match registered(services, source, part).await?.filter(fits) {
        Some(found) if part.encoding.schema_id.is_some() => {
            check_fields(part, &found).and_then(|()| Writer::new(part, Some(found)))
        }
        Some(found) => Writer::new(part, Some(found)),
        None => Writer::new(
            part,
            Some((services.register(&subject(source, part), &own).await?, own)),
        ),
    }
}

pub async fn row_writer(services: &dyn Services, source: &Source) -> Result<RowWriter> {
    let key = writer(services, source, &source.key_part()).await?;
    RowWriter::new(
        source,
        [key, writer(services, source, &source.value_part()).await?],
    )
}

/// The latest schemas of the inputs whose records are parsed for their time, which cannot wait for
/// the registry.
pub async fn likely_schemas(services: &dyn Services, plan: &Plan) -> Result<KnownSchemas> {
    let mut known = KnownSchemas::new();
    for source in plan
        .inputs
        .iter()
        .map(|input| &input.source)
        .filter(|source| source.timestamp.is_some())
    {
        for part in [source.key_part(), source.value_part()]
            .iter()
            .filter(|it| it.encoding.format.in_registry().is_some())
        {
            let latest = services.latest(&subject(source, part)).await?;
            known.extend(latest.map(|(id, schema)| (SchemaId::Id(id), Ok(schema))));
        }
    }

    Ok(known)
}

/// The topology of a persistent query. It registers the schemas of the results.
pub async fn persistent_topology(
    application_id: &str,
    query: &Persistent,
    around: &Surroundings,
) -> Result<Topology> {
    let services = &*around.services;
    let target = Target::Source(
        query.sink.clone(),
        Box::new(row_writer(services, &query.sink).await?),
    );

    topology(
        application_id,
        &query.plan,
        &target,
        &likely_schemas(services, &query.plan).await?,
        around,
    )
}

/// Fails if the topics of the query are missing, or if those of a join have different numbers of
/// partitions.
pub async fn check_inputs(plan: &Arc<Plan>, around: &Surroundings) -> Result<(i32, i16)> {
    let mut shapes = Vec::new();
    for source in plan.inputs.iter().map(|input| &input.source) {
        let Some(shape) = around.services.topic(&source.topic).await? else {
            refuse!(
                "The topic {} of {} does not exist.",
                source.topic,
                source.name
            );
        };
        shapes.push((&source.topic, shape));
    }

    let topology = topology("check", plan, &Target::Client, &KnownSchemas::new(), around)?;
    for group in topology
        .subtopologies()
        .iter()
        .flat_map(|part| &part.copartitioned)
    {
        let joined = Vec::from_iter(shapes.iter().filter(|(topic, _)| group.contains(*topic)));
        if let Some((other, (count, _))) = joined.iter().find(|(_, shape)| shape.0 != joined[0].1.0)
        {
            let (first, (expected, _)) = joined[0];
            refuse!(
                "Can't join the topics {first} and {other}, since their numbers of partitions don't match: {expected} and \
                     {count}. Please repartition either one."
            );
        }
    }

    Ok(shapes[0].1)
}

/// `like` is the shape of the topic that a query reads.
async fn ensure_topic(
    services: &dyn Services,
    source: &Source,
    like: Option<(i32, i16)>,
) -> Result<()> {
    let options = &source.options;
    let topic = &source.topic;
    if let Some((partitions, replicas)) = services.topic(topic).await? {
        if options.partitions.is_some_and(|it| it != partitions)
            || options.replicas.is_some_and(|it| it != replicas)
        {
            refuse!(
                "The topic {topic} already exists with {partitions} partitions and {replicas} replicas."
            );
        }

        return Ok(());
    }

    let Some(partitions) = options.partitions.or(like.map(|it| it.0)) else {
        refuse!(
            "Topic '{topic}' does not exist. If you want to create a new topic for the stream or table, add PARTITIONS \
                 to the WITH clause."
        );
    };

    let policy = match (source.kind, source.window) {
        (SourceKind::Stream, _) => "delete",
        (SourceKind::Table, None) => "compact",
        (SourceKind::Table, Some(_)) => "compact,delete",
    };
    let mut new = NewTopic::new(
        topic.as_str(),
        partitions,
        options.replicas.or(like.map(|it| it.1)).unwrap_or(-1),
    );

    new.configs.push((
        "cleanup.policy".to_owned(),
        options
            .cleanup_policy
            .as_deref()
            .unwrap_or(policy)
            .to_owned(),
    ));

    new.configs.extend(
        options
            .retention_ms
            .map(|ms| ("retention.ms".to_owned(), ms.to_string())),
    );
    services.create_topic(new).await
}

/// Registers schemas for the columns of a declared source, if its topic has none.
async fn ensure_schemas(services: &dyn Services, source: &Source) -> Result<()> {
    for part in [source.key_part(), source.value_part()] {
        if let Some(own) = part
            .schema(&source.name)?
            .filter(|_| part.encoding.format.in_registry().is_some())
            && registered(services, source, &part).await?.is_none()
        {
            services.register(&subject(source, &part), &own).await?;
        }
    }

    Ok(())
}

/// The command for a statement, and the catalogue after it. It changes nothing.
pub async fn rehearse(
    services: &dyn Services,
    catalogue: &Catalogue,
    parsed: &Parsed,
    properties: &Properties,
) -> Result<(Prepared, Catalogue)> {
    let mut command = Command {
        statement: parsed.expanded.clone(),
        properties: properties.clone(),
        ..Command::default()
    };
    let mut statement = parsed.statement.clone();
    let mut after = catalogue.clone();
    command.key_comparison = KeyComparison::Values;

    if let Statement::CreateSource(create) = &parsed.statement
        && catalogue
            .skip_existing(&create.name, create.if_not_exists, create.or_replace)
            .is_none()
    {
        let completed = with_columns(services, create, properties).await?;
        if completed.columns.len() > create.columns.len() {
            statement = Statement::CreateSource(completed);
            command.statement = format!("{};", statement.to_string().trim_end_matches(';'));
        }
    }

    let expected = after.apply(&statement, &command, i64::MAX)?;
    let query = expected
        .query_id
        .as_ref()
        .and_then(|id| after.queries.get(id).cloned());

    Ok((
        Prepared {
            command,
            expected,
            query,
        },
        after,
    ))
}

/// As [`rehearse`], and then creates what the statement needs.
pub async fn prepare(
    around: &Surroundings,
    catalogue: &Catalogue,
    parsed: &Parsed,
    properties: &Properties,
) -> Result<Prepared> {
    let services = &*around.services;
    let (prepared, after) = rehearse(services, catalogue, parsed, properties).await?;
    if let Some(query) = &prepared.query {
        if crate::settings::is_internal(query.sink.topic.as_str()) {
            refuse!(
                "A query cannot write to the read-only topic {}.",
                query.sink.topic
            );
        }

        services
            .require(crate::permissions::of_persistent(query))
            .await?;
        let like = check_inputs(&query.plan, around).await?;
        row_writer(services, &query.sink).await?;
        ensure_topic(services, &query.sink, Some(like)).await?;
    } else if let (Statement::CreateSource(create), false) =
        (&parsed.statement, prepared.expected.is_skipped)
    {
        let source = after.source(&create.name)?;
        ensure_topic(services, &source, None).await?;
        if !source.is_read_only {
            ensure_schemas(services, &source).await?;
        }
    }

    Ok(prepared)
}
