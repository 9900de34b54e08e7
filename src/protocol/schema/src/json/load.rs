//! Reads the keywords of a JSON Schema into nodes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use regex_syntax::ast::ErrorKind;

use super::address::{Addresses, Scope, Target};
use super::{
    BOUNDS, Combinator, Items, JsonSchema, Node, NodeId, Pattern, Properties, Rest, Shape,
};
use crate::document::{Json, Object};
use crate::error::{Result, excerpt, refuse};
use crate::{Dependency, MAX_DEPTH};

/// Beside the bounds, the keywords that constrain a type even if `type` is missing.
const KEYWORDS: [(&str, &str); 4] = [
    (
        "array",
        "items prefixItems additionalItems unevaluatedItems uniqueItems contains",
    ),
    (
        "object",
        "properties required patternProperties additionalProperties unevaluatedProperties \
         propertyNames dependencies dependentRequired dependentSchemas",
    ),
    ("number", "multipleOf"),
    ("string", "pattern format"),
];

/// Deeper schemas are read later too, because a level takes more than 10 KiB of stack without
/// optimisation.
const MAX_RECURSION: usize = 24;

#[derive(Default)]
struct Loader<'a> {
    addresses: Addresses<'a>,
    nodes: Vec<Node>,
    ids: BTreeMap<*const Json, NodeId>,
    /// Targets of references are read later, so that a chain of them needs no stack.
    pending: VecDeque<(&'a str, NodeId, Target<'a>)>,
    depth: usize,
}

impl JsonSchema {
    pub fn load(root: &Json, dependencies: &[Dependency]) -> Result<JsonSchema> {
        let mut documents = Vec::new();
        for dependency in dependencies {
            let document = Json::parse(&dependency.text)
                .map_err(|error| error.in_reference(&dependency.name))?;
            documents.push(document);
        }

        let mut loader = Loader::default();
        let scope = loader.addresses.add("", root, &Scope::default())?;
        for (dependency, document) in dependencies.iter().zip(&documents) {
            loader.addresses.add(&dependency.name, document, &scope)?;
        }

        loader.defer("#", (root, scope));
        while let Some((address, id, (json, scope))) = loader.pending.pop_front() {
            loader.nodes[id] = loader
                .node(json, &scope)
                .map_err(|error| error.within(address))?;
        }

        let title = root
            .as_object()
            .and_then(|object| object.text("title"))
            .map(String::from);
        let mut schema = JsonSchema {
            nodes: loader.nodes,
            title,
        };

        // Point each reference at the end of its chain.
        for id in (0..schema.nodes.len()).rev() {
            let Some(end) = schema.end_of_references(id) else {
                refuse!(
                    "a `$ref` leads only to other `$ref`s, in a cycle or more than {MAX_DEPTH} \
                     times"
                )
            };
            if end != id {
                schema.nodes[id].shape = Shape::Reference(end);
            }
        }

        Ok(schema)
    }

    /// The first node from `id` on that is not a reference. `None` if the chain is too long.
    fn end_of_references(&self, mut id: NodeId) -> Option<NodeId> {
        for _ in 0..MAX_DEPTH {
            match self.nodes[id].shape {
                Shape::Reference(target) => id = target,
                _ => return Some(id),
            }
        }
        None
    }
}

impl From<Shape> for Node {
    fn from(shape: Shape) -> Node {
        Node {
            shape,
            ..Node::default()
        }
    }
}

impl<'a> Loader<'a> {
    fn add(&mut self, node: Node) -> NodeId {
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    /// The node of `json`, and whether it is new.
    fn reserve(&mut self, json: &Json) -> (NodeId, bool) {
        let next = self.nodes.len();
        match *self.ids.entry(std::ptr::from_ref(json)).or_insert(next) {
            id if id == next => (self.add(Node::default()), true),
            id => (id, false),
        }
    }

    /// The node of `target`, which is read from `pending` if it is new.
    fn defer(&mut self, address: &'a str, target: Target<'a>) -> NodeId {
        let (id, is_new) = self.reserve(target.0);
        if is_new {
            self.pending.push_back((address, id, target));
        }
        id
    }

    /// Reads a subschema.
    fn subschema(&mut self, json: &'a Json, outer: &Scope) -> Result<NodeId> {
        if self.depth == MAX_RECURSION {
            return Ok(self.defer("…", (json, outer.enter(json))));
        }

        let (id, is_new) = self.reserve(json);
        if is_new {
            self.depth += 1;
            self.nodes[id] = self.node(json, &outer.enter(json))?;
            self.depth -= 1;
        }
        Ok(id)
    }

    /// Reads the subschema under `key`, if there is one.
    fn subschema_at(
        &mut self,
        object: &'a Object,
        key: &str,
        scope: &Scope,
    ) -> Result<Option<NodeId>> {
        let Some(json) = object.get(key) else {
            return Ok(None);
        };
        let id = self
            .subschema(json, scope)
            .map_err(|error| error.within(key))?;
        Ok(Some(id))
    }

    fn list(&mut self, object: &'a Object, key: &str, scope: &Scope) -> Result<Vec<NodeId>> {
        let items = keyword(object, key, "an array", Json::as_array)?.unwrap_or_default();
        let mut ids = Vec::new();
        for (index, json) in items.iter().enumerate() {
            let id = self
                .subschema(json, scope)
                .map_err(|error| error.within(index).within(key))?;
            ids.push(id);
        }
        Ok(ids)
    }

    fn map(
        &mut self,
        object: &'a Object,
        key: &str,
        scope: &Scope,
    ) -> Result<Vec<(String, NodeId)>> {
        let mut nodes = Vec::new();
        for (name, json) in entries(object, key)? {
            let id = self
                .subschema(json, scope)
                .map_err(|error| error.within(name).within(key))?;
            nodes.push((name.into(), id));
        }

        Ok(nodes)
    }

    fn rest(&mut self, object: &'a Object, key: &str, scope: &Scope) -> Result<Rest> {
        Ok(match object.get(key) {
            _ if key.starts_with("unevaluated") && !scope.modern => Rest::Open,
            Some(Json::Bool(true)) => Rest::Open,
            Some(Json::Bool(false)) => Rest::Closed,
            _ => self
                .subschema_at(object, key, scope)?
                .map_or(Rest::Open, Rest::Matching),
        })
    }

    fn node(&mut self, json: &'a Json, scope: &Scope) -> Result<Node> {
        let object = match json {
            Json::Bool(true) => return Ok(Shape::Anything.into()),
            Json::Bool(false) => return Ok(Shape::Nothing.into()),
            Json::Object(object) => object,
            other => refuse!("a schema is an object or a boolean, not {}", excerpt(other)),
        };

        let mut parts: Vec<Node> = Vec::new();
        if let Some(address) = keyword(object, "$ref", "a string", Json::as_str)? {
            let Some(target) = self.addresses.find(address, scope) else {
                refuse!(
                    "`{}` is not in the schema or in its references",
                    excerpt(address)
                );
            };
            parts.push(Shape::Reference(self.defer(address, target)).into());
        }

        // Up to draft 7, `$ref` hides the keywords beside it.
        if parts.is_empty() || scope.modern {
            parts.extend(self.general(object, scope)?.into_iter().map(Node::from));
            parts.extend(self.types(object, scope)?);
        }

        let node = if parts.len() > 1 {
            self.combine(Combinator::All, parts)
        } else {
            parts.pop().unwrap_or_default()
        };
        Ok(Node {
            has_default: object.has("default"),
            connect_bytes: object.text("connect.type") == Some("bytes"),
            ..node
        })
    }

    fn combine(&mut self, combinator: Combinator, parts: Vec<Node>) -> Node {
        let ids = parts.into_iter().map(|part| self.add(part)).collect();
        Shape::Combined(combinator, ids).into()
    }

    /// The constraints that apply to values of every type.
    fn general(&mut self, object: &'a Object, scope: &Scope) -> Result<Vec<Shape>> {
        let mut shapes = Vec::new();
        if let Some(values) = keyword(object, "enum", "an array", Json::as_array)? {
            shapes.push(Shape::Enum(values.iter().map(Json::identity).collect()));
        }
        if let Some(value) = object.get("const") {
            shapes.push(Shape::Const(value.identity()));
        }

        for combinator in [Combinator::All, Combinator::Any, Combinator::One] {
            let Some(written) = object.get(combinator.keyword()) else {
                continue;
            };

            let ids = self.list(object, combinator.keyword(), scope)?;
            let mut seen = BTreeSet::new();
            let mut distinct = Vec::new();
            for (id, json) in ids.into_iter().zip(written.as_array().unwrap_or_default()) {
                if seen.insert(json.to_string()) {
                    distinct.push(id);
                }
            }
            shapes.push(Shape::Combined(combinator, distinct));
        }

        shapes.extend(self.subschema_at(object, "not", scope)?.map(Shape::Not));
        let conditional = [
            self.subschema_at(object, "if", scope)?,
            self.subschema_at(object, "then", scope)?,
            self.subschema_at(object, "else", scope)?,
        ];
        if conditional != [None; 3] {
            shapes.push(Shape::Conditional(conditional));
        }

        Ok(shapes)
    }

    fn types(&mut self, object: &'a Object, scope: &Scope) -> Result<Vec<Node>> {
        if let Some(name) = object.text("type") {
            return Ok(vec![self.of_type(name, object, scope)?]);
        }

        let expected = "a string or an array of strings";
        let mut parts = Vec::new();
        if let Some(names) = keyword(object, "type", expected, Json::as_strings)? {
            for name in BTreeSet::from_iter(names) {
                parts.push(self.of_type(name, object, scope)?);
            }
            return Ok(vec![self.combine(Combinator::Any, parts)]);
        }

        // Without `type`, the keywords that are present imply the types.
        for (name, keywords) in KEYWORDS {
            let has_keyword = keywords.split(' ').any(|key| object.has(key));
            let has_bound = BOUNDS
                .iter()
                .any(|bound| bound.of_type == name && object.has(bound.keyword));
            if has_keyword || has_bound {
                parts.push(self.of_type(name, object, scope)?);
            }
        }
        Ok(parts)
    }

    fn of_type(&mut self, name: &str, object: &'a Object, scope: &Scope) -> Result<Node> {
        let shape = match name {
            "null" => Shape::Null,
            "boolean" => Shape::Boolean,
            "string" => match keyword(object, "pattern", "a string", Json::as_str)? {
                Some(source) => Shape::String(Some(pattern(source)?)),
                None => Shape::String(None),
            },
            "number" | "integer" => Shape::Number {
                integer: name == "integer",
                multiple_of: keyword(object, "multipleOf", "a number", Json::as_number)?,
            },
            "object" => Shape::Object(self.properties(object, scope)?),
            "array" => Shape::Array(self.items(object, scope)?),
            _ => refuse!(
                "`{}` is not a type; use object, array, string, number, integer, boolean or null",
                excerpt(name)
            ),
        };

        let mut node = Node {
            shape,
            typed: object.has("type"),
            ..Node::default()
        };

        let family = if name == "integer" { "number" } else { name };
        for bound in BOUNDS.iter().filter(|bound| bound.of_type == family) {
            let key = match object.get(bound.keyword) {
                // In draft 4 these are flags of `maximum` and `minimum`.
                Some(Json::Bool(flag)) if bound.keyword.starts_with("exclusive") => {
                    match (flag, bound.upper) {
                        (false, _) => continue,
                        (true, true) => "maximum",
                        (true, false) => "minimum",
                    }
                }
                _ => bound.keyword,
            };

            if let Some(limit) = keyword(object, key, "a number", Json::as_number::<f64>)? {
                node.bounds.push((bound, limit));
            }
        }

        Ok(node)
    }

    fn properties(&mut self, object: &'a Object, scope: &Scope) -> Result<Box<Properties>> {
        let names = |json: &Json| {
            json.as_strings()
                .map(|names| names.into_iter().map(String::from).collect())
        };

        let patterns = self.map(object, "patternProperties", scope)?;
        let mut properties = Box::new(Properties {
            named: self.map(object, "properties", scope)?.into_iter().collect(),
            patterns: patterns
                .iter()
                .map(|(source, id)| Ok((pattern(source)?, *id)))
                .collect::<Result<_>>()?,
            additional: self.rest(object, "additionalProperties", scope)?,
            unevaluated: self.rest(object, "unevaluatedProperties", scope)?,
            required: keyword(object, "required", "an array of names", names)?.unwrap_or_default(),
            dependent_required: BTreeMap::new(),
            dependent_schemas: BTreeMap::new(),
            names: self.subschema_at(object, "propertyNames", scope)?,
        });

        let keys: &[&str] = if scope.modern {
            &["dependentRequired", "dependentSchemas"]
        } else {
            &["dependencies"]
        };

        for key in keys {
            for (name, json) in entries(object, key)? {
                if let Some(required) = names(json) {
                    properties.dependent_required.insert(name.into(), required);
                } else {
                    let id = self
                        .subschema(json, scope)
                        .map_err(|error| error.within(name).within(key))?;
                    properties.dependent_schemas.insert(name.into(), id);
                }
            }
        }

        Ok(properties)
    }

    fn items(&mut self, object: &'a Object, scope: &Scope) -> Result<Box<Items>> {
        let mut every = None;
        let mut positions = Vec::new();
        let mut rest = "additionalItems";
        if scope.modern && object.has("prefixItems") {
            positions = self.list(object, "prefixItems", scope)?;
            rest = "items";
        } else if let Some(Json::Array(_)) = object.get("items") {
            positions = self.list(object, "items", scope)?;
        } else {
            every = self.subschema_at(object, "items", scope)?;
        }

        Ok(Box::new(Items {
            every,
            positions,
            additional: self.rest(object, rest, scope)?,
            unevaluated: self.rest(object, "unevaluatedItems", scope)?,
            unique: matches!(object.get("uniqueItems"), Some(Json::Bool(true))),
            contains: self.subschema_at(object, "contains", scope)?,
        }))
    }
}

/// The value of `key`, if it is present. It is an error if `read` does not accept it.
fn keyword<'a, T>(
    object: &'a Object,
    key: &str,
    expected: &str,
    read: impl Fn(&'a Json) -> Option<T>,
) -> Result<Option<T>> {
    let Some(json) = object.get(key) else {
        return Ok(None);
    };
    match read(json) {
        Some(value) => Ok(Some(value)),
        None => refuse!("`{key}` must be {expected}, not {}", excerpt(json)),
    }
}

fn entries<'a>(object: &'a Object, key: &str) -> Result<Vec<(&'a str, &'a Json)>> {
    match keyword(object, key, "an object", Json::as_object)? {
        Some(members) => Ok(members.entries().collect()),
        None => Ok(Vec::new()),
    }
}

/// Refuses only what is wrong in the dialects of Java and JavaScript too.
fn pattern(source: &str) -> Result<Pattern> {
    if let Err(error) = regex_syntax::ast::parse::Parser::new().parse(source)
        && matches!(
            error.kind(),
            ErrorKind::GroupUnclosed
                | ErrorKind::GroupUnopened
                | ErrorKind::ClassUnclosed
                | ErrorKind::ClassRangeInvalid
        )
    {
        refuse!(
            "the pattern `{}` is invalid: {}",
            excerpt(source),
            error.kind()
        );
    }

    Ok(Pattern {
        source: source.into(),
        compiled: Default::default(),
    })
}
