// The dialogs that move a group.

import { changeButton, numberOf } from "./changes.js";
import { el } from "./dom.js";
import { facts, field, notice, select } from "./layout.js";
import { positionFields } from "./position.js";
import { preview } from "./record.js";

export function resetGroupButton(page, currentGroup) {
  return changeButton(page, "Reset offsets", "reset-group", () => {
    const group = currentGroup();
    const topic = select([["", "All topics of the group"], ...group.topics.map((name) => [name, name])]);
    const partition = el("input", { type: "number", min: 0, placeholder: "all" });
    const position = positionFields("To", [["oldest", "Oldest"], ["end", "End"]]);
    const onlyLost = el("input", { type: "checkbox", checked: group.has_lost_offsets });
    return {
      fields: [
        el("div", { class: "row" }, field("Topic", topic), field("Partition", partition)),
        el("div", { class: "row" }, position.fields),
        group.has_lost_offsets && el("label", { class: "check" }, onlyLost, "Only where the offset is no longer in the log"),
      ],
      request: () => ({
        name: group.name,
        topic: topic.value || undefined,
        partition: numberOf(partition),
        only_lost: onlyLost.checked,
        to: position.value(),
      }),
    };
  });
}

/** `row` fills the form. A group that has failed on its very first record has no row. */
export function skipRecordButton(page, label, name, row = { partition: 0, committed: 0 }) {
  return changeButton(page, label, "skip-record", () => {
    const topic = el("input", { required: true, spellcheck: "false", value: row.topic });
    const partition = el("input", { type: "number", min: 0, required: true, value: row.partition });
    const offset = el("input", { type: "number", min: 0, required: true, value: row.committed });

    // It is read as on the page of its topic, so it is decoded, and Connect's passwords are hidden.
    async function skippedRecord({ pinned }) {
      const { records } = await page.get("records", { name: topic.value, partition: partition.value, from: `offset:${pinned.offset}`, limit: 1 });
      return records.slice(0, 1).map((record) => facts([["Key", preview(record.key, "")], ["Value", preview(record.value, "")]]));
    }

    return {
      title: "Skip a record",
      fields: [
        el("div", { class: "row" }, field("Topic", topic), field("Partition", partition)),
        field("Offset", offset, "If the consumer's error names an offset, give that one."),
      ],
      request: () => ({ name, topic: topic.value, partition: numberOf(partition), offset: numberOf(offset) }),
      details: (report) => skippedRecord(report).catch((error) => notice(error.message, "warn")),
    };
  });
}
