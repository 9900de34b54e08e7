// A table of which the server holds the whole: it filters and sorts, and sends one page of rows.
// That keeps 10,000 topics as quick as ten.

import { el, update } from "./dom.js";
import { count } from "./format.js";
import { checkbox } from "./layout.js";
import { Table } from "./table.js";

const ROWS = 100;
const TYPING_PAUSE_MS = 150;

/**
 * - `load` takes the query's parameters and returns `{ total, items }`;
 * - `filter` is the label of the field that filters by name, if there is one;
 * - `toggle` is a checkbox `{ label, parameter }`;
 * - `sort` is the order at first, and `empty` what a list without rows says.
 */
export async function list(page, { load, columns, opens, filter, toggle, sort, empty, pause }) {
  const query = {
    q: page.parameters.q ?? null,
    sort: page.parameters.sort ?? sort,
    skip: Number.parseInt(page.parameters.skip) || 0,
  };
  if (toggle) {
    query[toggle.parameter] = page.parameters[toggle.parameter] ?? null;
  }

  const table = new Table(columns, { opens, onSort: (order) => change({ sort: order }) });
  const pager = el("div", { class: "pager" });
  const refresh = await page.watch(() => load({ ...query, limit: ROWS }), show, pause);

  function change(changes) {
    Object.assign(query, { skip: 0 }, changes);
    page.remember({ ...query, skip: query.skip || null });
    refresh();
  }

  function show({ total, items }) {
    table.show(items, query.q ? `No name contains “${query.q}”.` : empty);
    table.markSort(query.sort ?? "name");
    update(pager, (total > ROWS || query.skip > 0) && pageButtons(total));
  }

  function pageButtons(total) {
    const end = Math.min(query.skip + ROWS, total);
    const turn = (step) => change({ skip: Math.max(query.skip + step, 0) });
    return [
      el("span", {}, `${count(Math.min(query.skip + 1, total))}–${count(end)} of ${count(total)}`),
      el("button", { disabled: query.skip === 0, onclick: () => turn(-ROWS) }, "Previous"),
      el("button", { disabled: end === total, onclick: () => turn(ROWS) }, "Next"),
    ];
  }

  const onToggle = (isOn) => change({ [toggle.parameter]: isOn ? "true" : null });
  const toolbar = el(
    "div",
    { class: "toolbar" },
    filter && filterField(page, filter, query.q, (text) => change({ q: text || null })),
    toggle && checkbox(toggle.label, query[toggle.parameter] === "true", onToggle),
    pager,
  );
  return [toolbar, table.node];
}

function filterField(page, label, value, onChange) {
  let timer = null;
  const oninput = () => {
    clearTimeout(timer);
    timer = setTimeout(() => onChange(input.value), TYPING_PAUSE_MS);
  };
  page.signal.addEventListener("abort", () => clearTimeout(timer));

  const input = el("input", { type: "search", placeholder: label, "aria-label": label, value, oninput });
  return input;
}
