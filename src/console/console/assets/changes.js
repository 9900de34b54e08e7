// The dialogs that change something. Each shows the server's preview first, and then applies
// exactly the request that was previewed.

import * as api from "./api.js";
import { el, replace } from "./dom.js";
import { count } from "./format.js";
import { code, faint, field, notice, openDialog, toast } from "./layout.js";
import { currentCluster, href } from "./page.js";
import { Table } from "./table.js";

const PREVIEW_COLUMNS = [
  { title: "What", class: "wraps what", cell: (row) => row.name },
  { title: "Before", class: "wraps before", cell: (row) => (row.before === null ? faint("–") : code(row.before)) },
  { title: "After", class: "wraps after", cell: (row) => (row.after === null ? faint("–") : code(row.after)) },
];

export function createTopicButton(page) {
  return changeButton(page, "Create topic", "create-topic", () => {
    const name = el("input", { required: true, spellcheck: "false" });
    const partitions = el("input", { type: "number", min: 1, placeholder: "default" });
    const replicas = el("input", { type: "number", min: 1, placeholder: "default" });
    const settings = lines("retention.ms=86400000");
    return {
      fields: [
        field("Name", name),
        el("div", { class: "row" }, field("Partitions", partitions), field("Replication factor", replicas)),
        field("Settings", settings, "One key=value on each line."),
      ],
      request: () => ({
        name: name.value,
        partitions: numberOf(partitions),
        replication_factor: numberOf(replicas),
        settings: settingsOf(settings),
      }),
      nextPage: (request) => href("topic", { name: request.name }),
    };
  });
}

/** `currentTopic` returns the topic as it was last loaded. */
export function alterTopicButton(page, currentTopic) {
  return changeButton(page, "Alter", "alter-topic", () => {
    const topic = currentTopic();
    const own = new Map(topic.settings.filter((setting) => setting.is_own).map(({ name, value }) => [name, value]));
    const partitions = el("input", { type: "number", min: topic.partitions, value: topic.partitions, required: true });
    const settings = lines("retention.ms=86400000");
    settings.value = [...own].map(([name, value]) => `${name}=${value}\n`).join("");

    function request() {
      return {
        name: topic.name,
        partitions: numberOf(partitions) === topic.partitions ? undefined : numberOf(partitions),
        settings: differences(own, settingsOf(settings)),
      };
    }

    const hint = "One key=value on each line. Remove a line to return to the default.";
    return { fields: [field("Partitions", partitions), field("Settings", settings, hint)], request };
  });
}

/** A change without a form. `options` are those of a form. */
export function fixedChangeButton(page, label, kind, body, options = {}) {
  return changeButton(page, label, kind, () => ({ fields: [], request: () => body, ...options }));
}

/**
 * `makeForm` returns `{ fields, request }`, and may add:
 * - `title`, if the dialog's differs from the button's;
 * - `details`, a function from the server's preview to more content;
 * - `confirmation`, a name that the user must type before data is deleted;
 * - `nextPage`, a function from the request to an address. Without it the page is loaded again.
 */
export function changeButton(page, label, kind, makeForm) {
  const onclick = () => (page.session.allows_changes ? openChange(page.session, label, kind, makeForm()) : explainReadOnly(page.session));
  return el("button", { class: !page.session.allows_changes && "locked", onclick }, label);
}

function explainReadOnly({ bootstrap }) {
  const setting = code("milena.console.allow.changes=true");
  const flag = code(`milena console --allow-changes --listen 127.0.0.1:8090 -b ${bootstrap}`);
  openDialog("This console is read-only", [
    el("p", {}, "To allow changes, start the node with ", code("milena serve --allow-changes"), ", or give it ", setting, "."),
    el("p", {}, "Without a restart, run a second console: ", flag),
  ]);
}

function openChange(session, label, kind, { title = label, fields, request, details, confirmation, nextPage }) {
  const outcome = el("div", { class: "outcome", "aria-live": "polite" });
  const submit = el("button", { class: "primary" }, "Preview");
  const cancel = el("button", { type: "button", onclick: () => dialog.close() }, "Cancel");
  const inputs = el("fieldset", { oninput: forgetPreview }, fields);
  const form = el("form", { onsubmit }, inputs, outcome, el("footer", {}, cancel, submit));
  const cluster = currentCluster(session);
  const dialog = openDialog(cluster === null ? title : `${title} · ${cluster}`, form);
  let previewed = null;

  function forgetPreview() {
    previewed = null;
    replace(submit, "Preview");
    replace(outcome);
  }

  async function preview() {
    const body = request();
    const report = await api.post(`changes/${kind}`, {}, body);
    replace(outcome, previewOf(report), await details?.(report), confirmation && confirmationField(confirmation));
    replace(submit, "Apply");
    previewed = { ...body, ...report.pinned };
  }

  async function apply() {
    const { summary } = await api.post(`changes/${kind}`, { apply: true }, previewed);
    dialog.close();
    toast(`Done: ${summary}`);
    if (nextPage && nextPage(previewed) !== location.hash) {
      location.hash = nextPage(previewed);
    } else {
      dispatchEvent(new HashChangeEvent("hashchange"));
    }
  }

  async function onsubmit(event) {
    event.preventDefault();

    // While a request is under way, nothing can be edited, and nothing can be sent twice.
    inputs.disabled = true;
    submit.disabled = true;
    try {
      await (previewed === null ? preview() : apply());
    } catch (error) {
      forgetPreview();
      replace(outcome, notice(error.message, "bad"));
    }
    inputs.disabled = false;
    submit.disabled = false;

    // Not the button: a key that is held down would apply what nobody has read.
    outcome.tabIndex = -1;
    outcome.focus();
  }

  if (fields.length === 0) {
    form.requestSubmit();
  }
}

/** Only differences are sent, so that another user's change of another key stays. */
export function differences(shown, wanted) {
  const removed = [...shown.keys()].filter((name) => !Object.hasOwn(wanted, name)).map((name) => [name, null]);
  const changed = Object.entries(wanted).filter(([name, value]) => shown.get(name) !== value);
  return Object.fromEntries([...removed, ...changed]);
}

function confirmationField(name) {
  const oninput = () => input.setCustomValidity(input.value === name ? "" : "This is another name.");
  const input = el("input", { required: true, spellcheck: "false", autocomplete: "off", oninput });
  return field(["To confirm, type ", code(name)], input);
}

function previewOf({ summary, rows, total, warnings }) {
  return [
    el("p", {}, el("b", {}, summary)),
    warnings.map((warning) => notice(warning, "warn")),
    rows.length > 0 && new Table(PREVIEW_COLUMNS).show(rows).node,
    total > rows.length && el("p", {}, faint(`And ${count(total - rows.length)} more.`)),
  ];
}

export function lines(placeholder, rows = 4) {
  return el("textarea", { rows, placeholder, spellcheck: "false" });
}

export function numberOf(input) {
  return input.value === "" ? undefined : Number(input.value);
}

export function settingsOf(textarea) {
  return Object.fromEntries(pairsOf(textarea).map(([name, value]) => [name.trim(), value.trim()]));
}

export function pairsOf(textarea) {
  const pairs = [];
  for (const line of textarea.value.split("\n")) {
    const separator = line.indexOf("=");
    if (separator > 0) {
      pairs.push([line.slice(0, separator), line.slice(separator + 1)]);
    } else if (line.trim() !== "") {
      throw new Error(`The line “${line}” is not of the form key=value.`);
    }
  }
  return pairs;
}
