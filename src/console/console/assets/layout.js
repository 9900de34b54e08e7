// The parts that pages are made of: headings, figures, badges, fields, tabs and dialogs.

import { el, replace } from "./dom.js";
import { currentAddress, href } from "./page.js";

const TOAST_MS = 6000;

let toastTimer = null;

/** The top of a page. `parent` is the route and the name of the list that the page belongs to. */
export function heading({ title, parent, status, actions }) {
  return el(
    "header",
    { class: "heading" },
    parent && el("a", { class: "parent", href: href(parent.route) }, parent.name),
    el("div", { class: "title" }, el("h1", { tabindex: -1 }, title), status),
    el("div", { class: "actions" }, actions),
  );
}

export function section(title, ...content) {
  return el("section", {}, el("h2", {}, title), content);
}

/** A link to the page of one topic, group, broker and so on. */
export function link(route, name, text = name) {
  return el("a", { href: href(route, { name }) }, text === "" ? faint("(empty name)") : text);
}

/** `tone` is good, warn, bad, info or none. */
export function badge(text, tone = "none") {
  return el("span", { class: `badge ${tone}` }, text);
}

export function notice(text, tone) {
  return el("p", { class: `notice ${tone}` }, text);
}

export function faint(text) {
  return el("span", { class: "faint" }, text);
}

export function code(text) {
  return el("code", {}, text);
}

/** One large figure, for an element of the class `figures`. */
export function figure(label, value, tone = "none") {
  return el("div", {}, el("dt", {}, label), el("dd", { class: tone }, value));
}

/** Pairs of a name and a value. */
export function facts(pairs) {
  const entries = pairs.map(([name, value]) => [el("dt", {}, name), el("dd", {}, value)]);
  return el("dl", { class: "facts" }, entries);
}

export function field(label, control, hint) {
  return el("div", { class: "field" }, el("label", {}, el("span", {}, label), control), hint && el("small", {}, hint));
}

export function checkbox(label, isChecked, onChange) {
  const box = el("input", { type: "checkbox", checked: isChecked, onchange: () => onChange(box.checked) });
  return el("label", { class: "check" }, box, label);
}

/** `choices` are pairs of a value and its text. An unknown `chosen` selects the first. */
export function select(choices, chosen, attributes = {}) {
  const options = choices.map(([value, text]) => el("option", { value, selected: value === chosen }, text));
  return el("select", attributes, options);
}

/** The page of a companion that the console does not know. */
export function missingService(title, service, flag, alternative) {
  const advice = ["Start it with ", code("milena serve --all"), ", or name one with ", code(`milena console ${flag} URL`), "."];
  return [
    heading({ title }),
    el("div", { class: "empty card" }, el("b", {}, `This console has no ${service}.`), el("p", {}, advice), alternative && el("p", {}, alternative)),
  ];
}

/** `builders` maps the name of each tab to the function that builds its content, as for a page. */
export function tabs(page, builders, usual) {
  const names = Object.keys(builders);
  const panel = el("div", { role: "tabpanel" });
  const buttons = names.map((name, at) => el("button", { role: "tab", onclick: () => choose(at) }, name));
  let part = null;

  function open(chosen) {
    for (const [at, button] of buttons.entries()) {
      button.setAttribute("aria-selected", at === chosen);
      button.tabIndex = at === chosen ? 0 : -1;
    }
    part?.leave();
    part = page.part(panel);
    part.show(builders[names[chosen]]);
  }

  function choose(at) {
    // The filters of one tab mean nothing to another.
    const { route, parameters } = currentAddress();
    history.replaceState(null, "", href(route, { name: parameters.name, tab: names[at] }));
    buttons[at].focus();
    open(at);
  }

  function onkeydown(event) {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step) {
      choose((buttons.indexOf(event.target) + step + names.length) % names.length);
    }
  }

  open(Math.max(names.indexOf(page.parameters.tab ?? usual), 0));
  return el("section", { class: "tabs" }, el("div", { role: "tablist", onkeydown }, buttons), panel);
}

export function openDialog(title, content, className) {
  const close = el("button", { class: "close", "aria-label": "Close", onclick: () => dialog.close() }, "×");
  const dialog = el(
    "dialog",
    { class: className, "aria-labelledby": "dialog-title", onclose: () => dialog.remove() },
    el("header", {}, el("h2", { id: "dialog-title" }, title), close),
    content,
  );

  document.body.append(dialog);
  dialog.showModal();
  dialog.querySelector("input, textarea, select")?.focus();
  return dialog;
}

export function toast(text) {
  const box = document.querySelector("#toast");
  replace(box, el("p", {}, text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => replace(box), TOAST_MS);
}
