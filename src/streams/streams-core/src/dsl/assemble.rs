//! Checks a graph, and divides it into subtopologies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::TopicName;

use super::graph::{Graph, topic_configs};
use crate::operator::{JoinKind, Operator, Side};
use crate::plan::{self, Plan, Repartition, Source, Subtopology};
use crate::serdes::Codec;
use crate::topology::Topology;

pub(super) fn assemble(mut graph: Graph) -> Result<Topology, String> {
    if let Some(error) = graph.first_error.take() {
        return Err(error);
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
    for node in graph.nodes {
        nodes.push(plan::Node {
            name: node.name,
            children: node.children,
            stores: node.stores,
        });
        operators.push(node.operator);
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
            let alternative = if part == "value" {
                ", `Materialized::serde`"
            } else {
                ""
            };
            return Err(format!(
                "{user} needs a serde for its {part}s of type {}: \
                 use `with_{part}_serde`{alternative} or `Builder::default_serde`",
                codec.type_name
            ));
        }
    }

    Ok(())
}

fn check_stores(graph: &Graph) -> Result<(), String> {
    let mut names = BTreeSet::new();
    for (index, store) in graph.stores.iter().enumerate() {
        if !store.used {
            continue;
        }

        let name = &store.name;
        if let Err(error) = TopicName::new(name).and(TopicName::new(&store.topic)) {
            return Err(format!(
                "the name of the store {name:?} must fit in that of a topic: {error}"
            ));
        }
        if !names.insert(name) {
            return Err(format!("two stores have the name {name}"));
        }
        if !store.global && !graph.nodes.iter().any(|node| node.stores.contains(&index)) {
            return Err(format!(
                "no processor uses the store {name}: pass it to `process`"
            ));
        }

        check_serdes(&format!("the store {name}"), &store.keys, &store.values)?;
    }

    Ok(())
}

/// Checks that the topology reads a topic, reads none twice, keeps its internal topics to
/// itself, and has a serde for all that it writes.
fn check_topics(graph: &Graph) -> Result<(), String> {
    // The runtime reads changelogs too, when it restores stores.
    let mut read = Vec::new();
    let mut internal = BTreeSet::new();
    for store in graph.stores.iter().filter(|store| store.used) {
        if let Some(changelog) = &store.changelog {
            read.push(&changelog.topic);
        }
        if !store.global {
            internal.insert(store.topic.as_str());
        }
    }
    let changelog_count = read.len();

    for node in &graph.nodes {
        if let Operator::Source(source) = &node.operator {
            if source.is_repartition && !internal.insert(source.topic.as_str()) {
                return Err(format!(
                    "two operators use the internal topic {}: give each a name",
                    source.topic
                ));
            }
            read.push(&source.topic);
        }
    }

    let has_source = read.len() > changelog_count;
    if !has_source && !graph.stores.iter().any(|store| store.global) {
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
                    &join.primary_keys.codec,
                    &join.left_values.codec,
                )?;
                check_serdes(
                    &format!("the right table of {}", node.name),
                    &join.foreign_keys.codec,
                    &join.right_values.codec,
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
    // Whether such a join follows a node. Children come after their parents, so go backwards.
    let mut keeps_null = vec![false; graph.nodes.len()];
    for (index, node) in graph.nodes.iter_mut().enumerate().rev() {
        keeps_null[index] = node.children.iter().any(|child| keeps_null[*child]);
        match &mut node.operator {
            Operator::Lookup(lookup) => keeps_null[index] |= lookup.kind != JoinKind::Inner,
            Operator::StreamJoin(join, _) => keeps_null[index] |= join.kind != JoinKind::Inner,
            Operator::Sink(sink) => {
                // The records of a repartition topic continue at the node that reads it.
                keeps_null[index] = sink.source.is_some_and(|source| keeps_null[source]);
                sink.needs_key &= !keeps_null[index];
            }
            _ => {}
        }
    }
}

/// For each node, the first node of its subtopology. A union-find joins each node with its parents,
/// and with the other users of its stores.
fn subtopology_roots(graph: &Graph) -> Vec<usize> {
    fn root(links: &[usize], mut node: usize) -> usize {
        while links[node] != node {
            node = links[node];
        }
        node
    }

    let mut links = Vec::from_iter(0..graph.nodes.len());
    let mut first_users = BTreeMap::new();
    for (index, node) in graph.nodes.iter().enumerate() {
        let mut neighbours = Vec::new();
        for &store in &node.stores {
            if !graph.stores[store].global {
                neighbours.push(*first_users.entry(store).or_insert(index));
            }
        }
        neighbours.extend(&node.parents);

        for other in neighbours {
            // The lower node becomes the root, so each root is the first node of its set.
            let own_root = root(&links, index);
            let other_root = root(&links, other);
            links[own_root.max(other_root)] = own_root.min(other_root);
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

/// Collects the nodes, topics and stores of each subtopology.
fn divide(graph: &Graph) -> Result<Vec<Subtopology>, String> {
    let mut by_root = BTreeMap::<usize, Subtopology>::new();
    let configs = topic_configs(&[
        ("cleanup.policy", "delete"),
        ("retention.ms", "-1"),
        ("segment.bytes", "52428800"),
    ]);

    for (index, root) in subtopology_roots(graph).into_iter().enumerate() {
        let subtopology = by_root.entry(root).or_default();
        let node = &graph.nodes[index];
        subtopology.nodes.push(index);

        match &node.operator {
            Operator::Source(source) => {
                let repartition = source.is_repartition.then(|| Repartition {
                    partitions: source.partitions,
                    configs: configs.clone(),
                });
                subtopology.sources.push(Source {
                    topic: source.topic.clone(),
                    repartition,
                    is_looked_up: is_looked_up(graph, index),
                    node: index,
                });
            }
            Operator::Sink(sink) if sink.source.is_some() => {
                subtopology.repartition_sinks.insert(sink.topic.clone());
            }
            Operator::Sink(sink) => {
                subtopology.sinks.insert(sink.topic.clone());
            }
            _ => {}
        }

        for store in node.stores.iter().map(|store| &graph.stores[*store]) {
            let is_listed = subtopology
                .stores
                .iter()
                .any(|other| other.name == store.name);
            if store.used && !store.global && !is_listed {
                subtopology.stores.push(store.clone());
            }
        }
    }

    by_root
        .into_values()
        .map(|subtopology| copartition(subtopology, &graph.copartitioned))
        .collect()
}

/// Adds the sets of joined topics that `subtopology` reads; sets that overlap become one.
fn copartition(
    mut subtopology: Subtopology,
    joined: &[BTreeSet<TopicName>],
) -> Result<Subtopology, String> {
    for topics in joined {
        let is_read_here = subtopology
            .sources
            .iter()
            .any(|source| topics.contains(&source.topic));
        if !is_read_here || topics.len() <= 1 {
            continue;
        }

        let mut merged = topics.clone();
        for overlapping in subtopology
            .copartitioned
            .extract_if(.., |other| !other.is_disjoint(topics))
        {
            merged.extend(overlapping);
        }
        subtopology.copartitioned.push(merged);
    }

    // Joined repartition topics must not ask for different numbers of partitions.
    for topics in &subtopology.copartitioned {
        let mut expected = None;
        for source in &subtopology.sources {
            if topics.contains(&source.topic)
                && let Some(repartition) = &source.repartition
                && let Some(count) = repartition.partitions
            {
                let topic = &source.topic;
                let (first, first_count) = *expected.get_or_insert((topic, count));
                if count != first_count {
                    return Err(format!(
                        "{first} has {first_count} partitions and {topic} has {count}, \
                         but they are joined"
                    ));
                }
            }
        }
    }

    Ok(subtopology)
}
