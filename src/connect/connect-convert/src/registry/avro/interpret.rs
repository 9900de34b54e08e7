//! The Connect schema of an Avro schema.

use std::sync::Arc;

use milena_connect_api::{Config, Field, Result, Schema, Type, Value};

use super::decode::decode;
use super::types::{Id, Kind, Member, Node, Types};
use super::write::write_default;
use super::{
    DEFAULT_PRECISION, ENUM, ENUM_DEFAULT, ENUM_DOC, FIELD_DEFAULT, FIELD_DOC, FIXED_SIZE, PRECISION,
    RECORD_DOC, UNION, UNNAMED, simple_name,
};
use crate::cache::own_weight;
use crate::json::Json;
use crate::model::{Logical, refuse, required, structure};
use crate::registry::{Unfolding, set_parameters};

pub fn interpret(types: &Types, version: Option<i32>, config: &Config) -> Result<Schema> {
    let mut interpreter = Interpreter {
        types,
        has_metadata: config.flag("connect.meta.data"),
        has_full_names: config.flag("enhanced.avro.schema.support"),
        unfolding: Unfolding::default(),
    };
    let schema = interpreter.schema(types.root, None)?;
    let is_nullable = matches!(&types.nodes[types.root].kind, Kind::Union(branches) if types.only_branch(branches).is_some());
    Ok(Schema { version: schema.version.or(version.filter(|_| !is_nullable)), ..schema })
}

struct Interpreter<'a> {
    types: &'a Types,
    has_metadata: bool,
    has_full_names: bool,
    unfolding: Unfolding,
}

impl Interpreter<'_> {
    /// `default` is that of the field.
    fn schema(&mut self, id: Id, default: Option<&Json>) -> Result<Schema> {
        let node = &self.types.nodes[id];
        if let Kind::Union(branches) = &node.kind
            && let Some(only) = self.types.only_branch(branches)
        {
            return Ok(Schema { optional: branches.len() > 1, ..self.schema(only, None)? });
        }
        self.unfolding.enter(&node.name)?;
        let mut schema = self.plain(node)?;
        self.add_properties(node, &mut schema);
        let own_default = node.properties.get("connect.default");
        if self.has_metadata && default.is_some() && own_default.is_none() {
            schema = schema.with_parameter(FIELD_DEFAULT, "true");
        }
        // Confluent's converter also ignores a default that does not fit
        let mut bytes = Vec::new();
        if default
            .or(own_default)
            .is_some_and(|default| write_default(self.types, id, default, 0, &mut bytes).is_ok())
        {
            schema.default = decode(self.types, id, &bytes).ok().filter(|default| *default != Value::Null);
        }
        self.unfolding.leave(&node.name, own_weight(&schema) + bytes.len())?;
        Ok(schema)
    }

    fn shared(&mut self, id: Id) -> Result<Arc<Schema>> {
        self.schema(id, None).map(Arc::new)
    }

    fn plain(&mut self, node: &Node) -> Result<Schema> {
        let kind = match (&node.kind, node.properties.text("logicalType")) {
            (Kind::Null, _) => refuse!("Connect has no type for an Avro field that is always null"),
            (Kind::Primitive(Type::Int32), Some("date")) => return Ok(Logical::Date.schema()),
            (Kind::Primitive(Type::Int32), Some("time-millis")) => return Ok(Logical::Time.schema()),
            (Kind::Primitive(Type::Int64), Some("timestamp-millis")) => {
                return Ok(Logical::Timestamp.schema());
            }
            (Kind::Primitive(Type::Bytes) | Kind::Fixed(_), _) => return Ok(bytes(node)),
            (Kind::Primitive(kind), _) => kind.clone(),
            (Kind::Enum(symbols), _) => return Ok(self.enumeration(node, symbols)),
            (Kind::Map(of), _) => Type::Map(required(Type::String), self.shared(*of)?),
            (Kind::Array(of), _) => match &self.types.nodes[*of] {
                Node { is_entry: true, kind: Kind::Record(members), .. } => {
                    Type::Map(self.shared(members[0].of)?, self.shared(members[1].of)?)
                }
                _ => Type::Array(self.shared(*of)?),
            },
            (Kind::Record(members), _) => return self.record(node, members),
            (Kind::Union(branches), _) => {
                let mut fields = Vec::new();
                for branch in self.types.present(branches) {
                    let name = self.types.nodes[branch].type_name(self.has_full_names);
                    fields.push(Field::new(name, self.schema(branch, None)?.or_null()));
                }
                let optional = fields.len() < branches.len();
                return Ok(Schema { optional, ..Schema::new(structure(fields)?).named(UNION) });
            }
        };
        Ok(Schema::new(kind))
    }

    fn enumeration(&self, node: &Node, symbols: &[String]) -> Schema {
        let mut schema = Schema::new(Type::String);
        for (prefix, key) in [(ENUM_DOC, "doc"), (ENUM_DEFAULT, "default")] {
            if let Some(text) = node.properties.text(key).filter(|_| self.has_metadata) {
                schema = schema.with_parameter(format!("{prefix}{}", simple_name(&node.name)), text);
            }
        }
        let add = |schema: Schema, symbol: &String| schema.with_parameter(format!("{ENUM}.{symbol}"), symbol);
        symbols.iter().fold(schema.with_parameter(ENUM, &node.name), add)
    }

    fn record(&mut self, node: &Node, members: &[Member]) -> Result<Schema> {
        let field =
            |member: &Member| Ok(Field::new(&member.name, self.schema(member.of, member.default.as_ref())?));
        let mut schema = Schema::new(Type::Struct(members.iter().map(field).collect::<Result<_>>()?));
        if self.has_metadata {
            let own = node.properties.text("doc").map(|doc| (RECORD_DOC.to_owned(), doc.to_owned()));
            let docs = members
                .iter()
                .filter_map(|member| Some((format!("{FIELD_DOC}{}", member.name), member.doc.clone()?)));
            schema.parameters = own.into_iter().chain(docs).collect();
        }
        Ok(schema)
    }

    fn add_properties(&self, node: &Node, schema: &mut Schema) {
        let properties = &node.properties;
        let parameters = properties.get("connect.parameters").filter(|_| self.has_metadata);
        let own = properties.members().iter().filter(|(name, _)| name.starts_with("avro"));
        set_parameters(schema, parameters.map_or(&[][..], Json::members).iter().chain(own));
        schema.doc = properties.text("connect.doc").filter(|_| self.has_metadata).map(str::to_owned);
        schema.version = properties.int("connect.version").or(schema.version);
        let name = properties.text("connect.name").unwrap_or(&node.name);
        if schema.name.is_none() && !name.is_empty() && !name.starts_with(UNNAMED) {
            schema.name = Some(name.to_owned());
        }
    }
}

fn bytes(node: &Node) -> Schema {
    let mut schema = node.scale.map_or_else(|| Schema::new(Type::Bytes), Schema::decimal);
    let precision = node.properties.int("precision").filter(|precision| *precision != DEFAULT_PRECISION);
    if let (Some(_), Some(precision)) = (node.scale, precision) {
        schema = schema.with_parameter(PRECISION, precision.to_string());
    }
    if let Kind::Fixed(size) = node.kind {
        schema.with_parameter(FIXED_SIZE, size.to_string())
    } else {
        schema
    }
}
