// The dialogs that delete records, topics and groups.

import { changeButton, fixedChangeButton, numberOf } from "./changes.js";
import { el } from "./dom.js";
import { field, select } from "./layout.js";
import { href } from "./page.js";
import { positionFields } from "./position.js";

export function deleteButtons(page, { name, is_internal }) {
  const options = { confirmation: name, nextPage: () => href("topics") };
  return !is_internal && [deleteRecordsButton(page, name), fixedChangeButton(page, "Delete topic", "delete-topic", { name }, options)];
}

function deleteRecordsButton(page, name) {
  return changeButton(page, "Delete records", "delete-records", () => {
    const partition = el("input", { type: "number", min: 0, placeholder: "all" });
    const position = positionFields("Before", [["end", "End"]]);
    return {
      fields: [field("Partition", partition), el("div", { class: "row" }, position.fields)],
      request: () => ({ name, partition: numberOf(partition), before: position.value() }),
      confirmation: name,
    };
  });
}

export function deleteGroupButton(page, currentGroup) {
  return changeButton(page, "Delete", "delete-group", () => {
    const { name, type, topics } = currentGroup();
    const parts = type === "Share" ? [] : topics.map((topic) => [topic, `Only its offsets in ${topic}`]);
    const scope = select([["", "The whole group"], ...parts]);
    return {
      fields: [field("What", scope)],
      request: () => ({ name, topic: scope.value || undefined }),
      nextPage: () => href("groups"),
    };
  });
}
