// The dialogs that write records: a new one, a copy of another, and dead letters.

import { changeButton, lines, numberOf, pairsOf } from "./changes.js";
import { el } from "./dom.js";
import { code, field, notice, select } from "./layout.js";

const FORMATS = [
  ["text", "Text"],
  ["hex", "Hex"],
  ["schema", "JSON with a schema"],
  ["null", "Null"],
];

const HEADERS_HINT = "One name=value on each line.";

export function produceButton(page, name) {
  return changeButton(page, "Produce", "produce", () => {
    const key = new PartEditor("Key", name, el("input", { spellcheck: "false", placeholder: "none" }));
    const value = new PartEditor("Value", name, lines('{"id": 7}'));
    const headers = lines("source=console", 2);
    const partition = el("input", { type: "number", min: 0, placeholder: "by key" });
    return {
      fields: [key.fields, value.fields, field("Headers", headers, HEADERS_HINT), field("Partition", partition)],
      request: () => ({
        name,
        partition: numberOf(partition),
        ...(key.isEmpty() ? {} : key.request()),
        ...value.request(),
        headers: headersOf(headers),
      }),
    };
  });
}

/** `record` is at `position`, and was read without chosen decoders, whose text cannot be encoded again. */
export function sendAgainButton(page, position, record) {
  return changeButton(page, "Send again", "produce", () => {
    const { letter } = record;
    const topic = el("input", { required: true, spellcheck: "false", value: letter?.topic ?? position.name });
    const partition = el("input", { type: "number", min: 0, placeholder: "automatic", value: letter?.topic && letter.partition });
    const key = new PartEditor("Key", topic.value, lines("", 1)).startFrom(record.key);
    const value = new PartEditor("Value", topic.value, lines("")).startFrom(record.value);
    const newHeaders = lines("source=console", 1);

    const oldHeaders = record.headers.map(({ name }) => {
      const isOfLetter = letter?.added_headers.some((start) => name.startsWith(start)) ?? false;
      const box = el("input", { type: "checkbox", checked: !isOfLetter });
      return { box, label: el("label", { class: "check", hidden: isOfLetter }, box, "Keep ", code(name)) };
    });

    return {
      fields: [
        letter && notice("This sends a copy. The letter itself still counts as waiting.", "none"),
        el("div", { class: "row" }, field("Topic", topic), field("Partition", partition)),
        key.fields,
        value.fields,
        oldHeaders.map(({ label }) => label),
        field("More headers", newHeaders, HEADERS_HINT),
      ],
      request: () => ({
        name: topic.value,
        partition: numberOf(partition),
        copy_of: { ...position, without_headers: oldHeaders.flatMap(({ box }, at) => (box.checked ? [] : [at])) },
        ...key.request(),
        ...value.request(),
        headers: headersOf(newHeaders),
      }),
    };
  });
}

export function sendBackButton(page, name) {
  return changeButton(page, "Send back", "send-back", () => {
    const fallback = el("input", { spellcheck: "false", placeholder: "none" });
    return {
      title: "Send dead letters back",
      fields: [
        el("p", {}, "Each waiting letter goes to the topic that its headers name. Mend the cause first."),
        field("Fallback topic", fallback, "For letters that name no topic, or one that is missing."),
      ],
      request: () => ({ name, to: fallback.value || undefined }),
    };
  });
}

/** The fields for a key or a value. */
class PartEditor {
  #name;
  #text;
  #hint = el("span");
  #format = select(FORMATS, "text", { onchange: () => this.#showFormat() });
  #schema = el("input", { required: true, spellcheck: "false" });
  #message = el("input", { spellcheck: "false", placeholder: "the first" });
  #schemaRow;

  /** The fields of a copy before anyone has touched them. */
  #untouched = null;

  constructor(title, topic, text) {
    this.#name = title.toLowerCase();
    this.#text = text;
    this.#schema.value = `${topic}-${this.#name}`;
    this.#schemaRow = el(
      "div",
      { class: "row" },
      field(`${title} schema`, this.#schema, "A subject, SUBJECT@VERSION or an id."),
      field(`${title} message`, this.#message, "Only for Protobuf."),
    );
    this.fields = [el("div", { class: "part" }, field(title, text, this.#hint), field(`${title} format`, this.#format)), this.#schemaRow];
    this.#showFormat();
  }

  startFrom(data) {
    if (data === null) {
      this.#format.value = "null";
    } else if (data.is_cut || data.format === "decoder") {
      this.#format.disabled = true;
      this.#text.readOnly = true;
      this.#hint.append("This cannot be edited here. It is sent as it is.");
    } else {
      this.#format.value = data.format;
      this.#text.value = data.text;
      this.#message.value = data.message ?? "";
      if (Number.isInteger(data.schema_id)) {
        this.#schema.value = data.schema_id;
      }
      if (data.text.includes("\r")) {
        this.#hint.append("An edit turns its carriage returns into line feeds.");
      }
    }

    this.#showFormat();
    this.#untouched = JSON.stringify(this.request());
    return this;
  }

  isEmpty() {
    return this.#text.value === "";
  }

  /** An untouched part is left out, so that the server copies its exact bytes. */
  request() {
    const format = this.#format.value;
    const schema = { name: this.#schema.value, message: this.#message.value || undefined };
    const request = {
      [this.#name]: format === "null" ? null : this.#text.value,
      [`${this.#name}_encoding`]: { hex: "hex", schema: { schema } }[format] ?? "text",
    };
    return JSON.stringify(request) === this.#untouched ? {} : request;
  }

  #showFormat() {
    this.#text.disabled = this.#format.value === "null";
    this.#schemaRow.hidden = this.#format.value !== "schema";
    this.#schema.required = !this.#schemaRow.hidden;
  }
}

function headersOf(textarea) {
  return pairsOf(textarea).map(([name, value]) => ({ name, value }));
}
