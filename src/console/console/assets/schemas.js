// The subjects of the Schema Registry, and the versions of one with their differences.

import { changeButton, lines as textArea, pairsOf } from "./changes.js";
import { el, replace } from "./dom.js";
import { plural } from "./format.js";
import { coloured } from "./json.js";
import { badge, code, faint, field, heading, link, missingService, notice, select } from "./layout.js";
import { list } from "./list.js";
import { href } from "./page.js";

/** A longer schema is shown in part, to keep the page quick. */
const MAX_LINES = 5000;

const FORMATS = [
  ["AVRO", "Avro"],
  ["JSON", "JSON Schema"],
  ["PROTOBUF", "Protobuf"],
];

const LINE_TAGS = { "+": "ins", "-": "del", " ": "div" };

export async function schemasPage(page) {
  if (!page.session.has_registry) {
    return missingService("Schemas", "Schema Registry", "--registry");
  }

  const subjects = await list(page, {
    load: (query) => page.get("subjects", query),
    columns: [{ title: "Subject", class: "main", cell: (subject) => link("schema", subject.name) }],
    opens: true,
    filter: "Filter subjects",
    empty: ["There are no schemas yet. This adds one: ", code("milena schema register orders-value order.avsc")],
  });
  const actions = registerButton(page, "Register schema", () => ({ text: "", references: [] }));
  return [heading({ title: "Schemas", actions }), subjects];
}

export async function schemaPage(page) {
  const { name, version, against } = page.parameters;
  const first = await page.get("subject", { name, version, against });
  const status = el("span", { class: "status" });
  const content = el("div", { class: "result" });
  let current = first;

  const versions = first.versions.toReversed().map((number) => [number, `Version ${number}`]);
  const shown = select(versions, first.version, { onchange: () => load({ version: shown.value, against: null }) });
  const compared = select(versions, null, { onchange: () => load({ version: shown.value, against: compared.value }) });

  function show(subject) {
    current = subject;
    compared.value = subject.against ?? subject.version;
    replace(status, badge(subject.format, "info"), faint(`id ${subject.id} · ${plural(subject.versions.length, "version")}`), subject.compatibility && faint(` · compatibility ${subject.compatibility}`));
    replace(content, listing(subject));
  }

  async function load(choice) {
    page.remember(choice);
    try {
      show(await page.get("subject", { name, ...choice }));
    } catch (error) {
      replace(content, notice(error.message, "bad"));
    }
  }

  show(first);
  const actions = registerButton(page, "New version", () => current);
  return [
    heading({ title: name, parent: { route: "schemas", name: "Schemas" }, status, actions }),
    el("div", { class: "toolbar" }, field("Show", shown), field("Compare with", compared)),
    content,
  ];
}

/** `template` returns the version with which the form starts. */
function registerButton(page, label, template) {
  return changeButton(page, label, "register-schema", () => {
    const initial = template();
    const name = el("input", { required: true, spellcheck: "false", placeholder: "orders-value", value: initial.name });
    const format = select(FORMATS, initial.format);
    const text = textArea("", 10);
    const references = textArea("money.proto=money@2", 1);
    text.value = initial.text;
    references.value = initial.references.map((reference) => `${reference.name}=${reference.subject}@${reference.version}`).join("\n");
    return {
      fields: [
        el("div", { class: "row" }, field("Subject", name), field("Type", format)),
        field("Schema", text),
        field("References", references, "One name=subject@version on each line."),
      ],
      request: () => ({
        name: name.value,
        source: { schemaType: format.value, schema: text.value, references: pairsOf(references).map(referenceOf) },
      }),
      details: (report) => linesOf(report.difference),
      nextPage: (request) => href("schema", { name: request.name }),
    };
  });
}

function referenceOf([name, target]) {
  const match = target.trim().match(/^(.+)@(\d+)$/);
  if (match === null) {
    throw new Error(`The reference “${name}” needs a subject and a version, such as money@2.`);
  }
  return { name: name.trim(), subject: match[1], version: Number(match[2]) };
}

function listing({ text, against, version, difference }) {
  const isCompared = against !== null && against !== version;
  const lines = isCompared ? difference : text.split("\n").map((line) => ({ sign: " ", line }));
  const countOf = (wanted) => plural(lines.filter(({ sign }) => sign === wanted).length, "line");
  return [
    isCompared && el("p", { class: "progress" }, `${countOf("+")} added and ${countOf("-")} removed since version ${against}`),
    linesOf(lines),
  ];
}

function linesOf(lines) {
  const rows = lines.slice(0, MAX_LINES).map(({ sign, line }) => el(LINE_TAGS[sign], {}, sign === " " ? contextLine(line) : line));
  return [
    lines.length > MAX_LINES && notice(`These are the first ${plural(MAX_LINES, "line")}.`, "warn"),
    el("pre", { class: "listing card", tabindex: 0 }, rows),
  ];
}

/** Lines of Avro and JSON Schema are coloured, those of Protobuf are not. */
function contextLine(line) {
  return /^\s*["{]/.test(line) ? coloured(line) : line;
}
