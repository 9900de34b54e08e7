// The page of the cluster, and that of one broker.

import { checkup } from "./checkup.js";
import { backupSection, mirrorSection, tieringSection } from "./copies.js";
import { el, update } from "./dom.js";
import { explanation } from "./explain.js";
import { UNKNOWN, bytes, count, plural } from "./format.js";
import { badge, code, facts, faint, figure, heading, link, section } from "./layout.js";
import { LIVE_REFRESH_MS, href } from "./page.js";
import { TrafficPlots } from "./plot.js";
import { settingsTable } from "./settings.js";
import { Table } from "./table.js";
import { TOPIC_COLUMNS, healthBadge } from "./topics.js";

const LEADING_TOPICS = 5;

const BROKER_COLUMNS = [
  { title: "Broker", cell: (broker) => link("broker", broker.id, `Broker ${broker.id}`) },
  { title: "Address", class: "main", cell: (broker) => [code(broker.address), broker.rack && faint(` rack ${broker.rack}`)] },
  { title: "State", cell: stateBadge },
  { title: "Leaders", class: "number wide", cell: (broker) => count(broker.leaders) },
  { title: "Replicas", class: "number wide", cell: (broker) => count(broker.replicas) },
  { title: "Size", class: "number wide", cell: (broker) => bytes(broker.bytes) },
];

const DIRECTORY_COLUMNS = [
  { title: "Path", class: "main wraps", cell: (directory) => code(directory.path) },
  { title: "State", cell: (directory) => (directory.is_online ? badge("Online", "good") : badge("Offline", "bad")) },
  { title: "Replicas", class: "number wide", cell: (directory) => count(directory.replicas) },
  { title: "Size", class: "number", cell: (directory) => bytes(directory.bytes) },
];

export async function clusterPage(page) {
  const status = el("span", { class: "status" });
  const figures = el("dl", { class: "figures card" });
  const plots = new TrafficPlots();
  const brokers = new Table(BROKER_COLUMNS, { opens: true });
  const topics = new Table(TOPIC_COLUMNS.map((column) => ({ ...column, sort: null })), { opens: true });
  const topicsTitle = el("span");
  const mirrors = mirrorSection();
  const problems = checkup(page);
  const steps = firstSteps(page.session);

  async function load() {
    const cluster = await page.get("cluster");
    const isHealthy = cluster.under_replicated + cluster.offline === 0;
    const query = isHealthy ? { sort: "rate" } : { sort: "health", internal: true };
    const leading = await page.get("topics", { ...query, limit: LEADING_TOPICS });
    return { cluster, isHealthy, query, leading };
  }

  await page.watch(load, ({ cluster, isHealthy, query, leading }) => {
    const fenced = cluster.brokers.filter((broker) => broker.is_fenced).length;
    // These figures are newer than the check, which may still say "Healthy".
    problems.verdict.hidden = fenced > 0 || !isHealthy;
    update(
      status,
      fenced > 0 && badge(`${plural(fenced, "broker")} fenced`, "bad"),
      !isHealthy && healthBadge(cluster),
      el("code", { class: "faint wide" }, cluster.id),
    );
    update(
      figures,
      figure("Brokers", fenced > 0 ? `${cluster.brokers.length - fenced} of ${cluster.brokers.length}` : cluster.brokers.length),
      figure("Topics", count(cluster.topics - cluster.internal_topics)),
      figure("Partitions", count(cluster.partitions)),
      figure("Under-replicated", count(cluster.under_replicated), cluster.under_replicated > 0 ? "warn" : "none"),
      figure("Offline", count(cluster.offline), cluster.offline > 0 ? "bad" : "none"),
      figure("Size", bytes(cluster.bytes)),
    );
    steps.hidden = leading.total > 0;
    plots.show(cluster);
    brokers.show(cluster.brokers);
    mirrors.show({ items: cluster.mirrors ?? [] });
    topics.show(leading.items, "There are no topics yet.");
    update(topicsTitle, isHealthy ? "Busiest topics" : "Least healthy topics", el("a", { href: href("topics", query) }, "All topics"));
  }, LIVE_REFRESH_MS);

  return [
    heading({ title: "Cluster", status: [problems.verdict, status] }),
    problems.node,
    steps,
    figures,
    plots.node,
    section(el("span", {}, "Brokers", el("a", { href: href("healing") }, "Healing")), brokers.node),
    mirrors.node,
    tieringSection(page),
    backupSection(page),
    section(topicsTitle, topics.node),
  ];
}

/** What to do with a cluster that has no topics. */
function firstSteps({ bootstrap, has_connect }) {
  const steps = [
    ["Write a record", code(`echo hello | milena produce letters -b ${bootstrap}`)],
    ["Put it under load", code(`milena bench -b ${bootstrap}`)],
    has_connect && ["Capture a database", code("milena connector capture postgres://USER@HOST/DATABASE")],
    ["See a node at work", [code("milena serve --demo"), faint(" in place of milena serve")]],
  ];
  return el("section", { class: "first-steps card" }, el("h2", {}, "First steps"), facts(steps.filter(Boolean)));
}

export async function brokerPage(page) {
  const { name } = page.parameters;
  const status = el("span", { class: "status" });
  const figures = el("dl", { class: "figures card" });
  const plots = new TrafficPlots();
  const directories = new Table(DIRECTORY_COLUMNS);
  let settings = null;

  await page.watch(() => page.get("broker", { name }), (broker) => {
    update(status, stateBadge(broker), el("code", { class: "faint" }, broker.address));
    update(
      figures,
      figure("Leaders", count(broker.leaders)),
      figure("Replicas", count(broker.replicas)),
      figure("Size", bytes(broker.bytes)),
      figure("Rack", broker.rack ?? UNKNOWN),
    );
    plots.show(broker);
    directories.show(broker.log_dirs, "The broker does not tell its directories.");
    settings ??= settingsTable(broker.settings, broker.is_fenced ? "A fenced broker does not tell its settings." : undefined);
  }, LIVE_REFRESH_MS);

  return [
    heading({ title: `Broker ${name}`, parent: { route: "cluster", name: "Cluster" }, status }),
    explanation(page, "broker", name),
    figures,
    plots.node,
    section("Log directories", directories.node),
    section("Settings", settings),
  ];
}

function stateBadge(broker) {
  return broker.is_fenced ? badge("Fenced", "bad") : badge("Serving", "good");
}
