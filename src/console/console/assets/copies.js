// The parts of the front page about copies of records: in mirrors, in the object store and in backups.

import { el, update } from "./dom.js";
import { count, plural, words } from "./format.js";
import { badge, code, faint, link, notice, section } from "./layout.js";
import { SLOW_REFRESH_MS } from "./page.js";
import { Table } from "./table.js";

const TIERED_TOPICS = 5;

const MIRROR_COLUMNS = [
  { title: "Mirror", class: "main", cell: (mirror) => mirror.name },
  { title: "Source", class: "wide key", cell: (mirror) => code(mirror.source) },
  { title: "State", cell: mirrorBadge },
  { title: "Topics", class: "number wide", cell: (mirror) => count(mirror.topics) },
  { title: "Lag", class: "number", cell: (mirror) => count(mirror.lag) },
];

const TIER_COLUMNS = [
  { title: "Topic", class: "main", cell: (topic) => link("topic", topic.name) },
  { title: "Offsets in the store", class: "number", cell: (topic) => count(topic.in_store) },
  { title: "Only on disk", class: "number", cell: (topic) => count(topic.only_local) },
];

/** A section that appears once its table has rows, or could not be loaded. */
function optionalSection(title, columns) {
  const table = new Table(columns);
  const remark = el("div");
  const node = section(title, table.node, remark);
  node.hidden = true;

  function show({ items = [], total = items.length, error = null }) {
    table.show(items);
    update(remark, error && notice(error.message, "warn"), total > items.length && faint(`And ${count(total - items.length)} more.`));
    table.node.hidden = items.length === 0;
    node.hidden = table.node.hidden && error === null;
  }
  return { node, show };
}

function watchedSection(page, title, columns, load) {
  const { node, show } = optionalSection(title, columns);
  page.watch(() => load().catch((error) => ({ error })), show, SLOW_REFRESH_MS);
  return node;
}

export function mirrorSection() {
  return optionalSection("Mirrors", MIRROR_COLUMNS);
}

export function tieringSection(page) {
  return watchedSection(page, "Tiered storage", TIER_COLUMNS, () => page.get("tiering", { limit: TIERED_TOPICS }));
}

function mirrorBadge({ problems, phase }) {
  return problems > 0 ? badge(plural(problems, "problem"), "bad") : badge(words(phase), "info");
}
