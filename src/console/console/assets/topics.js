// The list of topics.

import { createTopicButton } from "./changes.js";
import { bytes, count, short } from "./format.js";
import { badge, code, faint, heading, link } from "./layout.js";
import { list } from "./list.js";

export const TOPIC_COLUMNS = [
  { title: "Topic", class: "main", sort: "name", cell: (topic) => [link("topic", topic.name), topic.is_internal && faint(" internal")] },
  { title: "Health", sort: "health", cell: healthBadge },
  { title: "Partitions", class: "number wide", sort: "partitions", cell: (topic) => count(topic.partitions) },
  { title: "Replicas", class: "number wide", cell: (topic) => count(topic.replication_factor) },
  { title: "Records (estimate)", class: "number wide", cell: (topic) => count(topic.records) },
  { title: "Records/s", class: "number wide", sort: "rate", cell: (topic) => short(topic.rate) },
  { title: "Size", class: "number", sort: "bytes", cell: (topic) => bytes(topic.bytes) },
];

export async function topicsPage(page) {
  const topics = await list(page, {
    load: (query) => page.get("topics", query),
    columns: TOPIC_COLUMNS,
    opens: true,
    filter: "Filter topics",
    toggle: { label: "Internal topics", parameter: "internal" },
    empty: ["There are no topics yet. This makes one: ", code(`milena topic create letters -b ${page.session.bootstrap}`)],
  });
  return [heading({ title: "Topics", actions: createTopicButton(page) }), topics];
}

/** The worst state among the partitions of a topic or a cluster. */
export function healthBadge({ offline, under_replicated }) {
  if (offline > 0) {
    return badge(`${count(offline)} offline`, "bad");
  }
  if (under_replicated > 0) {
    return badge(`${count(under_replicated)} under-replicated`, "warn");
  }
  return badge("Healthy", "good");
}
