// The parts of the front page about copies of records: in mirrors, in the object store and in backups.

import { el, update } from "./dom.js";
import { count, duration, plural, time, words } from "./format.js";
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

const BACKUP_COLUMNS = [
  { title: "Store", class: "main wraps", cell: (backup) => [code(backup.url), backup.problem && el("p", {}, faint(backup.problem))] },
  { title: "State", cell: backupBadge },
  { title: "Runs", class: "wide", cell: (backup) => (backup.interval_ms === null ? "once" : `every ${duration(backup.interval_ms)}`) },
  { title: "Last checkpoint", class: "number", cell: (backup) => time(backup.checkpoint_ms) },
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

export function backupSection(page) {
  return watchedSection(page, "Backups", BACKUP_COLUMNS, () => page.get("backups"));
}

function backupBadge({ is_overdue, problem }) {
  if (is_overdue) {
    return badge("Overdue", "bad");
  }
  return problem === null ? badge("On time", "good") : badge("Failing", "warn");
}

function mirrorBadge({ problems, phase }) {
  return problems > 0 ? badge(plural(problems, "problem"), "bad") : badge(words(phase), "info");
}
