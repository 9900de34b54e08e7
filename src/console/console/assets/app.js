// The entry point: shows the page that the address names.

import { accessPage } from "./access.js";
import * as api from "./api.js";
import { brokerPage, clusterPage } from "./cluster.js";
import { connectorPage, connectorsPage } from "./connectors.js";
import { el, replace } from "./dom.js";
import { groupPage, groupsPage } from "./groups.js";
import { healingPage } from "./healing.js";
import { listenForKeys, showKeys } from "./keys.js";
import { badge, select } from "./layout.js";
import { Page, currentAddress, currentCluster, href } from "./page.js";
import { schemaPage, schemasPage } from "./schemas.js";
import { sqlPage } from "./sql.js";
import { topicPage } from "./topic.js";
import { topicsPage } from "./topics.js";
import { transactionPage, transactionsPage } from "./transactions.js";

/** For each route, its page and the section of the navigation that it belongs to. */
const ROUTES = new Map([
  ["", { build: clusterPage, section: "cluster" }],
  ["cluster", { build: clusterPage, section: "cluster" }],
  ["broker", { build: brokerPage, section: "cluster" }],
  ["healing", { build: healingPage, section: "cluster" }],
  ["topics", { build: topicsPage, section: "topics" }],
  ["topic", { build: topicPage, section: "topics" }],
  ["groups", { build: groupsPage, section: "groups" }],
  ["group", { build: groupPage, section: "groups" }],
  ["transactions", { build: transactionsPage, section: "transactions" }],
  ["transaction", { build: transactionPage, section: "transactions" }],
  ["schemas", { build: schemasPage, section: "schemas" }],
  ["schema", { build: schemaPage, section: "schemas" }],
  ["connectors", { build: connectorsPage, section: "connectors" }],
  ["connector", { build: connectorPage, section: "connectors" }],
  ["sql", { build: sqlPage, section: "sql" }],
  ["access", { build: accessPage, section: "access" }],
]);

const main = document.querySelector("main");
let current = null;

async function navigate(session) {
  const { route, parameters } = currentAddress();
  const { build, section } = ROUTES.get(route) ?? { build: unknownPage, section: null };
  const sectionName = markSection(section);
  document.title = [parameters.name, sectionName, currentCluster(session), "Milena"].filter(Boolean).join(" · ");

  current?.leave();
  document.querySelector("dialog")?.close();
  const page = new Page(main, session);
  current = page;
  await page.show(build);

  // A screen reader says where the user is now, and Tab goes on from there.
  if (page === current) {
    main.querySelector("h1")?.focus();
  }
}

function unknownPage() {
  throw new Error("The console has no page with this address.");
}

/** Returns the name of the section. */
function markSection(section) {
  let name = null;
  for (const link of document.querySelectorAll("#side nav a")) {
    if (link.hash === href(section)) {
      link.setAttribute("aria-current", "page");
      link.scrollIntoView({ block: "nearest", inline: "nearest" });
      name = link.textContent.trim();
    } else {
      link.removeAttribute("aria-current");
    }
  }
  return name;
}

function showSession(session) {
  replace(
    document.querySelector("#session"),
    session.user !== null && el("b", {}, session.user),
    session.allows_changes ? badge("Changes allowed", "info") : badge("Read-only"),
    el("span", { class: "wide" }, `Version ${session.version} · `, el("button", { class: "plain", onclick: showKeys }, "Keys")),
  );
}

function showClusters(session) {
  const cluster = currentCluster(session);
  if (cluster === null) {
    return;
  }

  function onchange() {
    const chosen = choice.value;
    // After Back or a cancelled login, this page still belongs to its own cluster.
    choice.value = cluster;
    location.assign(`../${chosen}/`);
  }
  const choice = select(session.clusters.map((name) => [name, name]), cluster, { "aria-label": "Cluster", onchange });
  document.querySelector("#brand").after(choice);
}

try {
  const session = await api.get("session");
  showSession(session);
  showClusters(session);
  listenForKeys();
  addEventListener("hashchange", () => navigate(session));
  await navigate(session);
} catch (error) {
  await new Page(main, null).show(() => Promise.reject(error));
}
