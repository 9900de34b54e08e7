// Shows one record: its key or value in a line of a table, and all of it in a dialog.

import * as api from "./api.js";
import { el, replace } from "./dom.js";
import { bytes, count, time } from "./format.js";
import { coloured, indented, looksLikeJson } from "./json.js";
import { badge, code, facts, faint, notice, openDialog } from "./layout.js";
import { sendAgainButton } from "./record-send.js";

const PREVIEW_CHARACTERS = 160;

/** A later match might be outside the column, so the preview then starts shortly before it. */
const VISIBLE_CHARACTERS = 64;
const CHARACTERS_BEFORE_MATCH = 24;

const TRANSACTIONS = {
  aborted: { tone: "bad", meaning: "Its transaction was aborted. Consumers with read_committed skip it." },
  undecided: { tone: "warn", meaning: "It is in or behind an open transaction. Consumers with read_committed wait for its end." },
};

/** The label and the tone for each `op` of a change event. */
const CHANGES = new Map([
  ["r", ["snapshot"]],
  ["c", ["insert", "info"]],
  ["u", ["update", "warn"]],
  ["d", ["delete", "bad"]],
]);

/** Marks a record that is not committed. */
export function transactionBadge({ transaction }) {
  return transaction && [badge(transaction, TRANSACTIONS[transaction].tone), " "];
}

/** The start of a key or value, or its part around `searched`. */
export function preview(data, searched) {
  if (data === null) {
    return el("i", { class: "faint" }, "null");
  }

  // The innermost part that has the match: Connect puts a row into an event, and that beside a schema.
  const change = CHANGES.get(data.change?.op);
  const parts = [change && data.change.row, data.payload, data.text_with_dates, data.text].filter((part) => part !== undefined);
  const text = parts.find((part) => part.includes(searched)) ?? parts[0];
  const label = data.format === "hex" ? ["hex"] : change;
  const tag = label !== undefined && [badge(...label), " "];
  const match = searched === "" ? -1 : text.indexOf(searched);
  if (match < 0) {
    const start = text.slice(0, PREVIEW_CHARACTERS);
    return [tag, code(looksLikeJson(start) ? coloured(start) : start)];
  }

  const from = match < VISIBLE_CHARACTERS ? 0 : match - CHARACTERS_BEFORE_MATCH;
  const end = match + searched.length;
  const before = (from > 0 ? "…" : "") + text.slice(from, match);
  return [tag, code([before, el("mark", {}, searched), text.slice(end, end + PREVIEW_CHARACTERS)])];
}

export async function openRecord(page, topic, listed, decoders) {
  const place = { name: topic, partition: listed.partition, offset: listed.offset };
  const content = el("div", {}, details(place, listed));
  const actions = el("div", { class: "actions" });
  const drawer = openDialog(`Partition ${listed.partition}, offset ${listed.offset}`, [actions, content], "drawer");

  try {
    const record = await page.get("record", place);
    const sendAgain = sendAgainButton(page, place, record);
    sendAgain.addEventListener("click", () => drawer.close(), { capture: true });
    replace(actions, sendAgain);

    // The list holds only the start of a large record.
    const parts = [listed.key, listed.value, ...listed.headers.map((header) => header.value)];
    if (parts.some((data) => data?.is_cut) || listed.header_count > listed.headers.length) {
      const hasDecoder = decoders.key_as || decoders.value_as;
      replace(content, details(place, hasDecoder ? await page.get("record", { ...place, ...decoders }) : record));
    }
  } catch (error) {
    content.prepend(notice(error.message, "bad"));
  }
}

function details(place, record) {
  const headers = record.headers.map(({ name, value }) => [code(name), value === null ? faint("null") : [value.format === "hex" && [badge("hex"), " "], code(value.text)]]);
  const omitted = record.header_count - headers.length;
  const transaction = TRANSACTIONS[record.transaction];
  return [
    transaction && notice(transaction.meaning, transaction.tone),
    record.warning && notice(record.warning, "warn"),
    facts([
      ["Topic", place.name],
      ["Time", [time(record.timestamp), " ", faint(record.timestamp)]],
    ]),
    dataSection("Key", record.key, api.address("record", { ...place, raw: "key" })),
    dataSection("Value", record.value, api.address("record", { ...place, raw: "value" })),
    el("h3", {}, "Headers"),
    headers.length > 0 ? facts(headers) : el("p", {}, faint("None.")),
    omitted > 0 && el("p", {}, faint(`And ${count(omitted)} more.`)),
  ];
}

function dataSection(title, data, download) {
  if (data === null) {
    return [el("h3", {}, title), el("p", {}, faint("null"))];
  }

  const text = data.payload ?? data.text_with_dates ?? data.text;
  const json = indented(text);
  return [
    el(
      "h3",
      {},
      title,
      faint(bytes(data.bytes)),
      data.format === "hex" && badge("hex"),
      data.payload !== undefined && badge("Shown without its schema", "info"),
      data.decoder && badge(data.decoder),
      data.schema_id !== null && badge(`Schema ${data.schema_id}`, "info"),
      el("a", { href: download, download: true }, "Download"),
    ),
    data.is_cut && notice("This is only the start. The download has all bytes.", "warn"),
    el("pre", { tabindex: 0 }, json === null ? text : coloured(json)),
  ];
}
