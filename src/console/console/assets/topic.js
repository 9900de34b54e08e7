// The page of one topic.

import { alterTopicButton } from "./changes.js";
import { deleteButtons } from "./deletions.js";
import { el, update } from "./dom.js";
import { explanation } from "./explain.js";
import { bytes, count, plural } from "./format.js";
import { badge, faint, heading, link, tabs } from "./layout.js";
import { list } from "./list.js";
import { LIVE_REFRESH_MS, href } from "./page.js";
import { TrafficPlots } from "./plot.js";
import { produceButton } from "./record-send.js";
import { recordBrowser } from "./records.js";
import { settingsTable } from "./settings.js";
import { Table } from "./table.js";
import { healthBadge } from "./topics.js";

const PARTITION_COLUMNS = [
  { title: "Partition", cell: (partition) => partition.partition },
  { title: "Leader", cell: leaderOf },
  { title: "Replicas", class: "main", cell: replicasOf },
  { title: "Start offset", class: "number wide", cell: (partition) => count(partition.start) },
  { title: "End offset", class: "number", cell: (partition) => count(partition.end) },
  { title: "Size", class: "number wide", cell: (partition) => bytes(partition.bytes) },
];

const GROUP_COLUMNS = [
  { title: "Group", class: "main", cell: (group) => link("group", group.name) },
  { title: "Lag", class: "number", cell: (group) => count(group.lag) },
];

export async function topicPage(page) {
  const { name } = page.parameters;
  const status = el("span", { class: "status" });
  const plots = new TrafficPlots();
  const groups = new Table(GROUP_COLUMNS, { opens: true });
  plots.node.classList.add("low");
  let topic = null;

  await page.watch(() => page.get("topic", { name }), (loaded) => {
    topic = loaded;
    update(status, healthBadge(topic), faint(summaryOf(topic)));
    plots.show(topic);
    groups.show(topic.groups, "No group has offsets in this topic.");
  }, LIVE_REFRESH_MS);

  const actions = [produceButton(page, name), alterTopicButton(page, () => topic)];
  return [
    heading({ title: name, parent: { route: "topics", name: "Topics" }, status, actions: [actions, deleteButtons(page, topic)] }),
    explanation(page, "topic", name),
    plots.node,
    tabs(page, {
      Records: (tab) => recordBrowser(tab, topic),
      Partitions: (tab) => partitionList(tab, name),
      Groups: () => groups.node,
      Settings: () => settingsTable(topic.settings),
    }),
  ];
}

function summaryOf(topic) {
  const parts = [plural(topic.partitions, "partition"), plural(topic.replication_factor, "replica")];
  if (topic.records !== null) {
    // It counts offsets, so compacted records and transaction markers too.
    parts.push(topic.records === 0 ? "no records" : `about ${plural(topic.records, "record")}`);
  }
  return parts.join(" · ");
}

function partitionList(page, name) {
  return list(page, {
    load: (query) => page.get("partitions", { name, ...query }),
    columns: PARTITION_COLUMNS,
    toggle: { label: "Only unhealthy partitions", parameter: "unhealthy" },
    empty: "All partitions are healthy.",
  });
}

function leaderOf({ leader }) {
  return leader === null ? badge("None", "bad") : link("broker", leader, `Broker ${leader}`);
}

function replicasOf({ replicas, isr }) {
  return replicas.map((id) => {
    const address = href("broker", { name: id });
    if (isr.includes(id)) {
      return el("a", { class: "replica", href: address, title: "In sync" }, id);
    }
    return el("a", { class: "replica warn", href: address }, `${id} out of sync`);
  });
}
