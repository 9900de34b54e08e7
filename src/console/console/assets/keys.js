// The keyboard's shortcuts. Everything also works with Tab and Enter alone.

import { el } from "./dom.js";
import { facts, openDialog } from "./layout.js";

const KEYS = [
  ["1 … 8", "Go to a section"],
  ["/", "Search or filter"],
  ["j  k", "Go to the next or the previous row"],
  ["Enter", "Open the row"],
  ["←  →", "Change the tab, or move through a plot"],
  ["Ctrl+Enter", "Run the SQL statement"],
  ["Esc", "Close a dialog, or leave a field"],
  ["?", "Show this list"],
];

export function listenForKeys() {
  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog")) {
      return;
    }

    const isTyping = event.target.matches("input:not([type=checkbox]), textarea, select");
    const action = isTyping ? actionInField(event) : actionOf(event.key);
    if (action) {
      event.preventDefault();
      action();
    }
  });
}

export function showKeys() {
  const rows = KEYS.map(([key, meaning]) => [el("kbd", {}, key), meaning]);
  openDialog("Keys", facts(rows));
}

function actionInField(event) {
  return event.key === "Escape" ? () => event.target.blur() : null;
}

function actionOf(key) {
  switch (key) {
    case "/":
      return () => document.querySelector("main input[type=search], main textarea")?.focus();
    case "j":
      return () => moveToRow(1);
    case "k":
      return () => moveToRow(-1);
    case "?":
      return showKeys;
    default: {
      const section = document.querySelectorAll("#side nav a")[Number(key) - 1];
      return section ? () => section.click() : null;
    }
  }
}

function moveToRow(step) {
  const rows = [...document.querySelectorAll("main tr.opens")];
  const at = rows.indexOf(document.activeElement.closest("tr"));
  rows[Math.max(at + step, 0)]?.querySelector("a, button").focus();
}
