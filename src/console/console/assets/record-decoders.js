// The choice of decoders for keys and values. The address keeps it, even the text of a .proto file.

import * as api from "./api.js";
import { el, replace } from "./dom.js";
import { field, select } from "./layout.js";

const DECODERS = [
  ["", "Automatic"],
  ["text", "Text"],
  ["hex", "Hex"],
  ["int", "Integer"],
  ["uint", "Unsigned integer"],
  ["float", "Float"],
  ["timestamp", "Timestamp"],
  ["uuid", "UUID"],
  ["protobuf", ".proto file"],
];

/** The head of a request has at most 64 KiB, with the filter and the cursor. */
const MAX_PROTO_CHARACTERS = 40_000;

/** A string, which must stay, or a run of comments and white space. */
const STRING_OR_FILLER = /("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')|(?:\/\/[^\n]*|\/\*.*?\*\/|\s)+/gs;

/** `value()` returns the parameters for the API and the address. `onChosen` is called when they are complete. */
export function decoderFields(parameters, onChosen) {
  let proto = parameters.proto ?? null;
  const key = choice("Key", parameters.key_as, changed);
  const value = choice("Value", parameters.value_as, changed);
  const file = el("input", { type: "file", accept: ".proto", onchange: readFile });
  const fileLabel = el("span");
  const fileField = field(fileLabel, file);

  const needsFile = () => key.isProtobuf() || value.isProtobuf();

  function show() {
    fileField.hidden = !needsFile();
    file.disabled = !needsFile();
    file.required = proto === null;
    replace(fileLabel, proto === null ? "File" : "Another file");
  }

  function changed() {
    show();
    if (proto !== null || !needsFile()) {
      onChosen();
    }
  }

  async function readFile() {
    if (file.files.length === 0) {
      return;
    }

    const text = (await file.files[0].text()).replace(STRING_OR_FILLER, (_, string) => string ?? " ");
    const fits = api.query({ text }).length <= MAX_PROTO_CHARACTERS;
    file.setCustomValidity(fits ? "" : "This file is too large for an address. Use milena consume --proto.");
    if (file.reportValidity()) {
      proto = text;
      changed();
    }
  }

  show();
  return {
    fields: [key.field, value.field],
    protobufFields: [fileField, key.messageField, value.messageField],
    value: () => ({ key_as: key.value(), value_as: value.value(), proto: needsFile() ? proto : null }),
  };
}

/** A decoder is written as in the API: `int`, `protobuf` or `protobuf:shop.Order`. */
function choice(part, initial, onChange) {
  const [initialName, initialMessage] = (initial ?? "").split(":");
  const decoder = select(DECODERS, initialName, { onchange });
  const message = el("input", { placeholder: "the first", spellcheck: "false", value: initialMessage });
  const messageField = field(`${part} message`, message);
  const isProtobuf = () => decoder.value === "protobuf";

  function onchange() {
    messageField.hidden = !isProtobuf();
    onChange();
  }

  messageField.hidden = !isProtobuf();
  return {
    field: field(`${part} as`, decoder),
    messageField,
    isProtobuf,
    value: () => (isProtobuf() && message.value ? `protobuf:${message.value.trim()}` : decoder.value || null),
  };
}
