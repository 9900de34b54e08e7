// The SQL editor, with the result as a table and a plot.

import * as api from "./api.js";
import { el, replace } from "./dom.js";
import { clock, duration, plural, short } from "./format.js";
import { coloured } from "./json.js";
import { checkbox, code, faint, field, heading, missingService, notice, openDialog, select } from "./layout.js";
import { Plot, bars } from "./plot.js";
import { Table } from "./table.js";

const MAX_BARS = 20;
const MAX_CELL_CHARACTERS = 500;

/** Any other statement is confirmed first. The server decides what is allowed. */
const ONLY_READS = /^(\s|--.*\n)*(SELECT|SHOW|LIST|DESCRIBE|EXPLAIN)\b[^;]*;?\s*$/i;

const TIME_COLUMNS = /^(ROWTIME|WINDOWSTART|WINDOWEND)$/i;

/** The editor keeps its text while the user looks at other pages. */
let draft = "";

export async function sqlPage(page) {
  if (!page.session.has_sql) {
    const query = code(`milena sql 'SELECT * FROM TOPIC LIMIT 10' -b ${page.session.bootstrap}`);
    return missingService("SQL", "SQL server", "--sql", ["In a terminal, a query needs no server: ", query]);
  }

  const editor = el("textarea", {
    class: "editor",
    rows: 5,
    spellcheck: "false",
    required: true,
    "aria-label": "Statement",
    placeholder: "SELECT city, COUNT(*) AS orders FROM orders GROUP BY city;",
    oninput: () => (draft = editor.value),
    onkeydown,
  });
  editor.value = draft;

  const result = el("div", { class: "result" });
  const examples = el("span", { class: "examples" });
  let isFromBeginning = true;
  let running = new AbortController();

  const toolbar = el(
    "div",
    { class: "toolbar" },
    el("button", { class: "primary", title: "Ctrl+Enter" }, "Run"),
    checkbox("From the beginning", isFromBeginning, (isOn) => (isFromBeginning = isOn)),
    examples,
  );
  const form = el("form", { onsubmit }, editor, toolbar);

  function onkeydown(event) {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      form.requestSubmit();
    }
  }

  function onsubmit(event) {
    event.preventDefault();
    const statement = editor.value;
    if (page.session.allows_changes && !ONLY_READS.test(statement)) {
      confirmStatement(statement, () => run(statement));
    } else {
      run(statement);
    }
  }

  async function run(statement) {
    running.abort();
    running = new AbortController();
    const signal = AbortSignal.any([running.signal, page.signal]);
    const stop = el("button", { class: "plain", onclick: stopWaiting }, "Stop waiting");
    replace(result, el("div", { class: "progress" }, el("span", { class: "busy" }, "Running"), stop));

    const began = Date.now();
    try {
      const answer = await api.post("sql", {}, { statement, from_beginning: isFromBeginning, rows: true }, signal, keepDigits);
      replace(result, answer.results ? answer.results.map(entityOf) : rowsOf(answer, Date.now() - began));
    } catch (error) {
      if (!signal.aborted) {
        replace(result, notice(error.message, "bad"));
      }
    }
  }

  function stopWaiting() {
    running.abort();
    replace(result);
  }

  function example(statement) {
    const onclick = () => {
      draft = statement;
      editor.value = statement;
      form.requestSubmit();
    };
    return el("button", { type: "button", class: "plain", onclick }, code(statement));
  }

  const [busiest] = (await page.get("topics", { sort: "rate", limit: 1 })).items;
  const statements = [busiest && `SELECT * FROM \`${busiest.name}\` LIMIT 20;`, "SHOW STREAMS;", "SHOW QUERIES;"];
  replace(examples, faint("Try"), statements.filter(Boolean).map(example));
  return [heading({ title: "SQL" }), form, result];
}

function confirmStatement(statement, onConfirm) {
  const onclick = () => {
    dialog.close();
    onConfirm();
  };
  const cancel = el("button", { onclick: () => dialog.close() }, "Cancel");
  const dialog = openDialog("Run this statement?", [
    el("p", {}, "It may create, change or delete something."),
    el("pre", {}, statement),
    el("footer", {}, cancel, el("button", { class: "primary", onclick }, "Run")),
  ]);
}

/** A number that JavaScript would round or respell stays as it was sent. */
function keepDigits(_key, value, context) {
  const isChanged = typeof value === "number" && context && String(value) !== context.source;
  return isChanged ? JSON.rawJSON(context.source) : value;
}

/** A plot needs no exact digits. */
function rounded(value) {
  return JSON.isRawJSON?.(value) ? Number(value.rawJSON) : value;
}

function rowsOf({ columns, rows, is_cut, warnings }, milliseconds) {
  const described = columns.map((column, at) => ({ ...column, at, isNumber: isNumeric(rows, at) }));
  const table = new Table(
    described.map(({ name, type, at, isNumber }) => ({
      title: el("span", { title: type }, name),
      class: isNumber ? "number" : "value",
      cell: (row) => cellOf(row[at]),
    })),
  );

  return [
    el("p", { class: "progress" }, `${plural(rows.length, "row")} in ${duration(milliseconds)}`),
    is_cut && notice("The query was stopped before its end. The command milena sql has no such limit.", "warn"),
    warnings.map((warning) => notice(warning, "warn")),
    rows.length > 1 && plotChooser(described, rows),
    table.show(rows, "The query returned no rows.").node,
  ];
}

function isNumeric(rows, at) {
  const values = rows.map((row) => rounded(row[at])).filter((value) => value !== null);
  return values.length > 0 && values.every((value) => typeof value === "number");
}

function cellOf(value) {
  if (value === null || value === undefined) {
    return el("i", { class: "faint" }, "null");
  }
  const text = typeof value === "object" ? JSON.stringify(value) : String(value);
  return text.length > MAX_CELL_CHARACTERS ? `${text.slice(0, MAX_CELL_CHARACTERS)}…` : text;
}

/** At first, plots the last column of numbers by the first other column. */
function plotChooser(columns, rows) {
  const numbers = columns.filter((column) => column.isNumber);
  if (numbers.length === 0 || columns.length < 2) {
    return null;
  }

  const choicesOf = (some) => some.map((column) => [column.at, column.name]);
  const plotted = numbers.at(-1);
  const plot = el("div", { class: "plots" });
  const draw = () => replace(plot, plotOf(columns[x.value], columns[y.value], rows));
  const y = select(choicesOf(numbers), plotted.at, { onchange: draw });
  const x = select(choicesOf(columns), columns.find((column) => column !== plotted).at, { onchange: draw });

  draw();
  return [el("div", { class: "toolbar" }, field("Plot", y), field("By", x)), plot];
}

function plotOf(x, y, rows) {
  const title = `${y.name} by ${x.name}`;
  const pairs = rows.map((row) => [rounded(row[x.at]), rounded(row[y.at])]).filter(([, value]) => value !== null);
  const points = pairs.filter(([position]) => position !== null);

  if (x.isNumber && points.length > 1) {
    const formatX = TIME_COLUMNS.test(x.name) ? clock : short;
    return new Plot(title, { formatX }).show(points.toSorted(([a], [b]) => a - b)).node;
  }

  const shown = pairs.slice(0, MAX_BARS).map(([label, value]) => [cellOf(label), value]);
  return bars(pairs.length > MAX_BARS ? `${title}, the first ${MAX_BARS} rows` : title, shown);
}

/** The answer to a statement that is not a query: a message, a list, or else its JSON. */
function entityOf(entity) {
  if (entity.commandStatus) {
    return [notice(entity.commandStatus.message, "good"), entity.warnings?.map((warning) => notice(warning.message, "warn"))];
  }

  const { "@type": _type, statementText: _statement, warnings = [], ...content } = entity;
  const notices = warnings.map((warning) => notice(warning.message, "warn"));
  const values = Object.values(content);
  const items = values.find((value) => Array.isArray(value) && value.every((item) => item instanceof Object));
  if (!items) {
    return [notices, el("pre", { class: "card" }, coloured(JSON.stringify(content, null, 2)))];
  }

  const names = Object.keys(items[0] ?? { name: null }).toSorted((a, b) => (b === "name") - (a === "name"));
  const columns = names.map((name) => ({ title: name, class: "value", cell: (item) => cellOf(item[name]) }));
  return [notices, new Table(columns).show(items, "There are none.").node];
}
