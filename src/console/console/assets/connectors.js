// The list of connectors, and the page of one.

import { changeButton, differences, fixedChangeButton, lines, settingsOf } from "./changes.js";
import { el, update } from "./dom.js";
import { bytes, count, plural, short, time, words } from "./format.js";
import { badge, code, faint, field, heading, link, missingService, section } from "./layout.js";
import { list } from "./list.js";
import { LIVE_REFRESH_MS, href } from "./page.js";
import { Plot } from "./plot.js";
import { Table } from "./table.js";

const HIDDEN = "[hidden]";

const TONES = { RUNNING: "good", FAILED: "bad", PAUSED: "none", STOPPED: "none" };

const CONNECTOR_COLUMNS = [
  { title: "Connector", class: "main", cell: (connector) => link("connector", connector.name) },
  { title: "State", cell: (connector) => overallBadge(connector, connector.failed_tasks) },
  { title: "Type", class: "wide", cell: (connector) => connector.type },
  { title: "Class", class: "wide key", cell: (connector) => connector.class?.split(".").at(-1) },
  { title: "Tasks", class: "number wide", cell: (connector) => count(connector.tasks) },
];

const TASK_COLUMNS = [
  { title: "Task", cell: (task) => task.id },
  { title: "State", cell: (task) => stateBadge(task.failing_since ? "RETRYING" : task.state) },
  { title: "Progress", class: "main wraps", cell: progressOf },
  { title: "Worker", class: "wide", cell: (task) => code(task.worker) },
];

const TOPIC_COLUMNS = [
  { title: "Topic", class: "main", cell: (topic) => link("topic", topic.name) },
  { title: "Records (estimate)", class: "number wide", cell: (topic) => count(topic.records) },
  { title: "Records/s", class: "number", cell: (topic) => short(topic.rate) },
];

const LAG_COLUMN = { title: "Lag", class: "number", cell: (topic) => count(topic.lag) };

const LOG_COLUMNS = [
  { title: "Time", cell: (line) => time(line.time) },
  { title: "Task", class: "wide", cell: (line) => line.task },
  { title: "Event", class: "main wraps", cell: (line) => line.message },
];

const SETTING_COLUMNS = [
  { title: "Setting", class: "key", cell: (setting) => code(setting.name) },
  { title: "Value", class: "main wraps", cell: (setting) => (setting.is_hidden ? faint("hidden") : code(setting.value)) },
];

export async function connectorsPage(page) {
  if (!page.session.has_connect) {
    return missingService("Connectors", "Connect worker", "--connect");
  }

  const connectors = await list(page, {
    load: (query) => page.get("connectors", query),
    columns: CONNECTOR_COLUMNS,
    opens: true,
    filter: "Filter connectors",
    empty: ["There are no connectors yet. This adds one: ", code("milena connector capture postgres://USER@HOST/DATABASE"), ", or ", code("milena connector create FILE")],
  });
  return [heading({ title: "Connectors", actions: createButton(page) }), connectors];
}

export async function connectorPage(page) {
  const { name } = page.parameters;
  const status = el("span", { class: "status" });
  const failures = el("div", { class: "findings" });
  const tasks = new Table(TASK_COLUMNS);
  const settings = new Table(SETTING_COLUMNS);
  const actions = el("div", { class: "actions" });
  const rate = new Plot("Records per second in its topics");
  const lag = new Plot("Lag in records");
  const omittedTopics = el("p", { class: "faint" });
  const log = new Table(LOG_COLUMNS);
  let topics = null;
  let connector = null;

  await page.watch(() => page.get("connector", { name }), (loaded) => {
    connector = loaded;
    update(actions, alterButton(page, () => connector), orderButtons(page, connector));
    const failed = connector.tasks.filter((task) => task.state === "FAILED");
    const retrying = connector.tasks.filter((task) => task.failing_since);
    update(status, overallBadge(connector, failed.length), faint([connector.type, connector.class && ` · ${connector.class}`]));
    update(
      failures,
      connector.trace && failure("The connector has failed", connector.trace),
      failed.map((task) => failure(`Task ${task.id} has failed`, task.trace)),
      retrying.map((task) => failure(`Task ${task.id} has been failing since ${time(task.failing_since)}`, task.trace)),
    );
    tasks.show(connector.tasks, "The connector has no tasks.");
    settings.show(connector.settings, "The user may not see the settings.");
    log.show(connector.log, "There are no events to show.");

    const { traffic } = connector;
    const omitted = traffic.topics.total - traffic.topics.items.length;
    rate.show(traffic.records_per_second);
    lag.show(traffic.lag_history ?? []);
    topics ??= new Table(traffic.lag_history ? [...TOPIC_COLUMNS, LAG_COLUMN] : TOPIC_COLUMNS, { opens: true });
    topics.show(traffic.topics.items, "The connector has reported no topic yet.");
    update(omittedTopics, omitted > 0 && `And ${count(omitted)} more.`);
  }, LIVE_REFRESH_MS);

  return [
    heading({ title: name, parent: { route: "connectors", name: "Connectors" }, status, actions }),
    failures,
    el("div", { class: "plots low" }, rate.node, connector.traffic.lag_history && lag.node),
    section("Tasks", tasks.node),
    section("Topics", topics.node, omittedTopics),
    section("Latest events", log.node),
    section("Settings", settings.node),
  ];
}

function progressOf({ progress, lag_bytes }) {
  return [progress, lag_bytes !== null && `${bytes(lag_bytes)} of WAL behind`].filter(Boolean).join(" · ");
}

function orderButtons(page, { name, state }) {
  const order = (label, options) => fixedChangeButton(page, label, `${label.toLowerCase()}-connector`, { name }, options);
  return [
    order("Restart"),
    order(state === "PAUSED" || state === "STOPPED" ? "Resume" : "Pause"),
    state !== "STOPPED" && order("Stop"),
    order("Delete", { nextPage: () => href("connectors") }),
  ];
}

function createButton(page) {
  return changeButton(page, "Create connector", "create-connector", () => {
    const text = lines("name=archive\nconnector.class=FileStreamSink\ntopics=orders\nfile=/tmp/orders.txt\nkey.converter=StringConverter\nvalue.converter=StringConverter", 12);

    function request() {
      const { name, ...settings } = configurationOf(text);
      if (!name) {
        throw new Error("The configuration has no name.");
      }
      return { name, settings };
    }

    const fields = [field("Configuration", text, "Connect's JSON, or one key=value on each line.")];
    return { fields, request, nextPage: () => href("connectors") };
  });
}

function alterButton(page, currentConnector) {
  return changeButton(page, "Alter", "alter-connector", () => {
    const { name, settings } = currentConnector();
    const shown = new Map(settings.map((setting) => [setting.name, setting.is_hidden ? HIDDEN : setting.value]));
    const text = lines("", 12);
    text.value = JSON.stringify(Object.fromEntries(shown), null, 2);
    return {
      fields: [field("Configuration", text, `A value that you leave at ${HIDDEN} stays as it is.`)],
      request: () => ({ name, settings: differences(shown, configurationOf(text)) }),
    };
  });
}

/** Reads properties, a JSON object of settings, or `{ name, config }`. */
function configurationOf(textarea) {
  if (!textarea.value.trimStart().startsWith("{")) {
    if (/\\|^\s*[#!]/m.test(textarea.value)) {
      throw new Error("These lines take no comments or backslashes. For a value with a backslash, use JSON.");
    }
    return settingsOf(textarea);
  }

  // Connect takes texts. A number keeps its spelling, since it may have more digits than a double.
  const asText = (_key, value, context) => (typeof value === "number" || typeof value === "boolean" ? (context?.source ?? String(value)) : value);
  const json = JSON.parse(textarea.value, asText);
  if (typeof json.config !== "object") {
    return json;
  }

  const { name, config, ...others } = json;
  if (others.initial_state !== undefined) {
    throw new Error("The console starts a connector at once, and takes no initial_state.");
  }
  return { name, ...config };
}

function stateBadge(state) {
  return badge(words(state), TONES[state] ?? "warn");
}

/** Connect says RUNNING of a connector whose tasks have all failed. */
function overallBadge({ state, stalled_tasks }, failedTasks) {
  if (failedTasks > 0) {
    return badge(`${plural(failedTasks, "task")} failed`, "bad");
  }
  return state === "RUNNING" && stalled_tasks > 0 ? badge(`${plural(stalled_tasks, "task")} not working`, "warn") : stateBadge(state);
}

function failure(title, trace) {
  return el("div", { class: "finding bad" }, el("b", {}, title), trace && el("pre", {}, trace));
}
