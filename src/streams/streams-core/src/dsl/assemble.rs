//! Checks a graph, and divides it into subtopologies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::TopicName;

use super::graph::{Graph, Node, topic_configs};
use crate::operator::{JoinKind, Operator, Side};
use crate::plan::{self, Plan, Repartition, Source, Subtopology};
use crate::serdes::Codec;
use crate::topology::Topology;

pub(super) fn assemble(mut graph: Graph) -> Result<Topology, String> {
    if let Some(mistake) = graph.mistake.take() {
        return Err(mistake);
    }
    check_stores(&graph)?;
    check_topics(&graph)?;
    keep_null_keys_for_joins(&mut graph);
    let subtopologies = divide(&graph)?;
    let global_stores = graph
        .stores
        .iter()
        .filter(|store| store.global)
        .cloned()
        .collect();

    let mut nodes = Vec::new();
    let mut operators = Vec::new();
    for Node {
        name,
        operator,
        children,
        stores,
        ..
    } in graph.nodes
    {
        nodes.push(plan::Node {
            name,
            children,
            stores,
        });
        operators.push(operator);
    }

    let plan = Plan {
        application_id: graph.application_id,
        nodes,
        stores: graph.stores.into_iter().map(Arc::new).collect(),
        subtopologies,
        global_stores,
        options: graph.options,
    };
    Ok(Topology {
        plan: Arc::new(plan),
        operators: operators.into(),
    })
}

fn check_serdes(user: &str, keys: &Codec, values: &Codec) -> Result<(), String> {
    for (part, codec) in [("key", keys), ("value", values)] {
        if codec.is_missing() {
            return Err(format!(
                "{user} needs a serde for its {part}s of type {}: use `with_{part}_serde`{} or `Builder::default_serde`",
                codec.type_name,
                if part == "value" {
                    ", `Materialized::serde`"
                } else {
                    ""
                }
            ));
        }
    }

    Ok(())
}

fn check_stores(graph: &Graph) -> Result<(), String> {
    let mut names = BTreeSet::new();
    for (at, store) in graph
        .stores
        .iter()
        .enumerate()
        .filter(|(_, store)| store.used)
    {
        let name = &store.name;
        if let Err(error) = TopicName::new(name).and(TopicName::new(&store.topic)) {
            return Err(format!(
                "the name of the store {name:?} must fit in that of a topic: {error}"
            ));
        }
        if !names.insert(name) {
            return Err(format!("two stores have the name {name}"));
        }
        if !store.global && !graph.nodes.iter().any(|node| node.stores.contains(&at)) {
            return Err(format!(
                "no processor uses the store {name}: pass it to `process`"
            ));
        }

        check_serdes(&format!("the store {name}"), &store.keys, &store.values)?;
    }

    Ok(())
}

fn check_topics(graph: &Graph) -> Result<(), String> {
    let changelogs = graph
        .stores
        .iter()
        .filter(|store| store.used)
        .filter_map(|store| store.changelog.as_ref());
    let mut read = Vec::from_iter(changelogs.map(|changelog| &changelog.topic));
    let logged = graph
        .stores
        .iter()
        .filter(|store| store.used && !store.global);
    let mut internal = BTreeSet::from_iter(logged.map(|store| store.topic.as_str()));
    let stores = read.len();

    for node in &graph.nodes {
        if let Operator::Source(source) = &node.operator {
            if source.repartition.is_some() && !internal.insert(source.topic.as_str()) {
                return Err(format!(
                    "two operators use the internal topic {}: give each a name",
                    source.topic
                ));
            }
            read.push(&source.topic);
        }
    }

    if read.len() == stores && !graph.stores.iter().any(|store| store.global) {
        return Err("it reads no topic".to_owned());
    }

    read.sort();
    if let Some(twice) = read.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(format!(
            "the topic {} is read twice: use one stream or table in both places",
            twice[0]
        ));
    }

    for node in &graph.nodes {
        match &node.operator {
            Operator::Sink(sink)
                if sink.source.is_none() && internal.contains(sink.topic.as_str()) =>
            {
                return Err(format!(
                    "{} writes to the internal topic {}",
                    node.name, sink.topic
                ));
            }
            Operator::Sink(sink) => check_serdes(
                &format!("the topic {}", sink.topic),
                &sink.keys,
                sink.values.codec(),
            )?,
            Operator::ForeignJoin(join, _) => {
                check_serdes(
                    &format!("the left table of {}", node.name),
                    &join.primary_keys.0,
                    &join.left_values.0,
                )?;
                check_serdes(
                    &format!("the right table of {}", node.name),
                    &join.foreign_keys.0,
                    &join.right_values.0,
                )?;
            }
            _ => {}
        }
    }

    Ok(())
}

/// Left and outer joins have results for records without a key, so the repartition topics before
/// them keep those.
fn keep_null_keys_for_joins(graph: &mut Graph) {
    let mut wanted = vec![false; graph.nodes.len()];
    for (at, node) in graph.nodes.iter_mut().enumerate().rev() {
        wanted[at] = node.children.iter().any(|child| wanted[*child]);
        match &mut node.operator {
            Operator::Lookup(lookup) => wanted[at] |= lookup.kind != JoinKind::Inner,
            Operator::StreamJoin(join, _) => wanted[at] |= join.kind != JoinKind::Inner,
            Operator::Sink(sink) => {
                wanted[at] = sink.source.is_some_and(|source| wanted[source]);
                sink.needs_key &= !wanted[at];
            }
            _ => {}
        }
    }
}

/// For each node, the first node of its subtopology.
fn groups(graph: &Graph) -> Vec<usize> {
    fn root(links: &[usize], mut node: usize) -> usize {
        while links[node] != node {
            node = links[node];
        }
        node
    }

    let mut links = Vec::from_iter(0..graph.nodes.len());
    let mut users = BTreeMap::new();
    for (at, node) in graph.nodes.iter().enumerate() {
        let shared = node
            .stores
            .iter()
            .filter(|store| !graph.stores[**store].global);

        for other in shared
            .map(|store| *users.entry(store).or_insert(at))
            .chain(node.parents.iter().copied())
        {
            let a = root(&links, at);
            let b = root(&links, other);
            links[a.max(b)] = a.min(b);
        }
    }

    (0..links.len()).map(|node| root(&links, node)).collect()
}

/// Whether the first stateful operator after `source` is a table, or the right side of a join of
/// two streams.
fn is_looked_up(graph: &Graph, source: usize) -> bool {
    let mut node = &graph.nodes[source];
    while node.stores.is_empty()
        && let Some(child) = node.children.first()
    {
        node = &graph.nodes[*child];
    }

    matches!(
        node.operator,
        Operator::TableStore(_) | Operator::StreamJoin(_, Side::Right)
    )
}

fn divide(graph: &Graph) -> Result<Vec<Subtopology>, String> {
    let mut parts = BTreeMap::<usize, Subtopology>::new();
    let configs = topic_configs(&[
        ("cleanup.policy", "delete"),
        ("retention.ms", "-1"),
        ("segment.bytes", "52428800"),
    ]);

    for (at, group) in groups(graph).into_iter().enumerate() {
        let part = parts.entry(group).or_default();
        let node = &graph.nodes[at];
        part.nodes.push(at);

        match &node.operator {
            Operator::Source(source) => {
                let repartition = source.repartition.map(|partitions| Repartition {
                    partitions,
                    configs: configs.clone(),
                });
                let is_looked_up = is_looked_up(graph, at);
                part.sources.push(Source {
                    topic: source.topic.clone(),
                    repartition,
                    is_looked_up,
                    node: at,
                });
            }
            Operator::Sink(sink) if sink.source.is_some() => {
                _ = part.repartition_sinks.insert(sink.topic.clone())
            }
            Operator::Sink(sink) => _ = part.sinks.insert(sink.topic.clone()),
            _ => {}
        }

        for store in node.stores.iter().map(|store| &graph.stores[*store]) {
            if store.used
                && !store.global
                && part.stores.iter().all(|other| other.name != store.name)
            {
                part.stores.push(store.clone());
            }
        }
    }

    parts
        .into_values()
        .map(|part| copartition(part, &graph.copartitioned))
        .collect()
}

/// Adds the sets of joined topics that `part` reads; sets that overlap become one.
fn copartition(
    mut part: Subtopology,
    joined: &[BTreeSet<TopicName>],
) -> Result<Subtopology, String> {
    let own = |topics: &&BTreeSet<TopicName>| {
        part.sources
            .iter()
            .any(|source| topics.contains(&source.topic))
    };

    for topics in joined.iter().filter(own).filter(|topics| topics.len() > 1) {
        let overlapping = part
            .copartitioned
            .extract_if(.., |other| !other.is_disjoint(topics));
        let merged = overlapping
            .flatten()
            .chain(topics.iter().cloned())
            .collect();
        part.copartitioned.push(merged);
    }

    for topics in &part.copartitioned {
        let sources = part
            .sources
            .iter()
            .filter(|source| topics.contains(&source.topic));

        let mut counts = sources
            .filter_map(|source| Some((&source.topic, source.repartition.as_ref()?.partitions?)));
        if let Some((first, count)) = counts.next()
            && let Some((second, other)) = counts.find(|(_, other)| *other != count)
        {
            return Err(format!(
                "{first} has {count} partitions and {second} has {other}, but they are joined"
            ));
        }
    }

    Ok(part)
}
