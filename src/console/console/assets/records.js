// Browses, searches and follows the records of a topic. The server works for a short time in each
// call and returns a cursor, so a search is a loop here, and to cancel it is to leave the loop.

import * as api from "./api.js";
import { el, replace } from "./dom.js";
import { count, plural, time } from "./format.js";
import { field, notice, select } from "./layout.js";
import { sleep } from "./page.js";
import { positionFields } from "./position.js";
import { openRecord, preview, transactionBadge } from "./record.js";
import { decoderFields } from "./record-decoders.js";
import { sendBackButton } from "./record-send.js";
import { Table } from "./table.js";

/** A search pauses after this many matches, or after this time, until the user asks for more. */
const MATCHES_PER_STEP = 50;
const STEP_MS = 30_000;

const MAX_ROWS = 500;
const TAIL_PAUSE_MS = 1000;

/** The server reads at most this many partitions at once. */
const MAX_PARTITIONS = 1000;

const PLACES = [
  ["any", "Anywhere"],
  ["key", "Key"],
  ["whole_key", "Whole key"],
  ["value", "Value"],
  ["header", "Header"],
];

export function recordBrowser(page, topic) {
  return new RecordBrowser(page, topic).node;
}

class RecordBrowser {
  #page;
  #topic;
  #table;
  #form;
  #text;
  #place;
  #position;
  #partition;
  #where;
  #decoders;
  #live = el("button", { type: "button", class: "live", "aria-pressed": "false", onclick: () => this.#toggleTail() }, "Live");
  #download = el("a", { class: "button", download: true, title: "As JSON lines" }, "Download");
  #csv = el("a", { class: "button", download: true, title: "For a spreadsheet" }, "CSV");
  #letters = el("div", { class: "letters notice none", hidden: true });
  #progress = el("div", { class: "progress", role: "status" });
  #warning = el("div", { role: "alert" });
  #more = el("div", { class: "more" });

  /** Ends the search or the tail that is under way. */
  #running = new AbortController();

  /** The text that the rows in the table were searched for. */
  #searched = "";

  /** Whether a text or a condition has selected those rows. */
  #isFiltered = false;

  /** The decoders that they were read with. */
  #decodedWith = {};

  constructor(page, topic) {
    this.#page = page;
    this.#topic = topic;
    this.#table = new Table(this.#columns(), { opens: true });
    this.#form = this.#buildForm(page.parameters);
    this.#letters.append("This is a dead-letter topic. Letters stay here after they are sent back.", sendBackButton(page, topic.name));
    this.node = el("div", { class: "records" }, this.#letters, this.#form, this.#progress, this.#warning, this.#table.node, this.#more);
    this.#search();
  }

  #columns() {
    const opener = (record) => {
      const onclick = () => openRecord(this.#page, this.#topic.name, record, this.#decodedWith);
      return el("button", { class: "plain", onclick }, record.offset);
    };
    return [
      { title: "Time", class: "time", cell: (record) => time(record.timestamp) },
      { title: "Partition", class: "number partition", cell: (record) => record.partition },
      { title: "Offset", class: "number offset", cell: opener },
      { title: "Key", class: "record-key", cell: (record) => preview(record.key, this.#searched) },
      { title: "Value", class: "main", cell: (record) => [transactionBadge(record), preview(record.value, this.#searched)] },
    ];
  }

  #buildForm(parameters) {
    const { q, place, from, partition, where } = parameters;
    const needsPartition = this.#topic.partitions > MAX_PARTITIONS;
    this.#text = el("input", { type: "search", placeholder: "Text in the key, the value or a header", value: q });
    this.#place = select(PLACES, place);
    this.#position = positionFields("From", [["newest", "Newest"], ["oldest", "Oldest"]], from);
    this.#partition = el("input", {
      type: "number",
      min: 0,
      max: this.#topic.partitions - 1,
      placeholder: "all",
      required: needsPartition,
      value: partition ?? (needsPartition ? 0 : null),
    });
    this.#where = el("input", { class: "where", spellcheck: "false", placeholder: "amount > 100 AND city = 'Prague'", value: where });
    this.#decoders = decoderFields(parameters, () => this.#form.requestSubmit());

    const onsubmit = (event) => {
      event.preventDefault();
      this.#search();
    };
    const oninput = () => this.#linkDownload();
    const row = (...fields) => el("div", { class: "toolbar" }, fields);
    const actions = el("div", { class: "actions" }, el("button", { class: "primary" }, "Search"), this.#live, this.#download, this.#csv);
    return el(
      "form",
      { onsubmit, oninput },
      row(field("Search", this.#text), field("In", this.#place), this.#position.fields, field("Partition", this.#partition), this.#decoders.fields),
      row(this.#decoders.protobufFields),
      row(field("Where", this.#where), actions),
    );
  }

  #query() {
    return {
      name: this.#topic.name,
      partition: this.#partition.value || null,
      from: this.#position.value(),
      [this.#place.value]: this.#text.value || null,
      where: this.#where.value.trim() || null,
      ...this.#decoders.value(),
    };
  }

  #linkDownload() {
    this.#download.href = api.address("download", { ...this.#query(), form: "record" });
    this.#csv.href = api.address("download", { ...this.#query(), form: "csv" });
  }

  /** Empties the table for the query in the form. */
  #reset(emptyText) {
    const { partition, from, where } = this.#query();
    this.#searched = this.#text.value;
    this.#isFiltered = this.#searched !== "" || where !== null;
    this.#decodedWith = this.#decoders.value();
    this.#page.remember({
      q: this.#searched || null,
      place: this.#place.value === "any" ? null : this.#place.value,
      from: from === "newest" ? null : from,
      partition,
      where,
      ...this.#decodedWith,
    });

    getSelection().removeAllRanges();
    this.#table.show([], emptyText);
    this.#linkDownload();
  }

  /** Ends what is under way, and returns the signal for what comes next. */
  #begin() {
    this.#running.abort();
    this.#running = new AbortController();
    this.#live.ariaPressed = "false";
    replace(this.#warning);
    replace(this.#more);
    return AbortSignal.any([this.#running.signal, this.#page.signal]);
  }

  async #fetch(query, cursor, signal) {
    const answer = await api.get("records", { ...query, cursor }, signal);
    if (answer.is_dead_letter_topic || answer.records.some((record) => record.is_dead_letter)) {
      this.#letters.hidden = false;
    }
    if (answer.warning) {
      replace(this.#warning, notice(answer.warning, "warn"));
    }
    return answer;
  }

  #fail(error, signal) {
    if (!signal.aborted) {
      replace(this.#warning, notice(error.message, "bad"));
    }
  }

  #search() {
    this.#reset("Searching…");
    const query = { ...this.#query(), limit: MATCHES_PER_STEP };
    this.#step({ query, cursor: null, isDone: false, scanned: 0, found: 0, rows: 0, unseenFields: null });
  }

  async #step(search) {
    const signal = this.#begin();
    const running = this.#running;
    const enough = search.found + MATCHES_PER_STEP;
    const deadline = Date.now() + STEP_MS;
    const counts = el("span", { class: "busy" }, this.#countsOf(search));
    replace(this.#progress, counts, el("button", { class: "plain", onclick: () => running.abort() }, "Cancel"));

    if (search.rows >= MAX_ROWS) {
      this.#table.show([], "Searching…");
      search.rows = 0;
    }

    try {
      while (!search.isDone && search.found < enough && Date.now() < deadline) {
        const answer = await this.#fetch(search.query, search.cursor, signal);
        search.cursor = answer.cursor;
        search.isDone = answer.is_done;
        search.scanned += answer.scanned;
        search.found += answer.records.length;
        search.rows += answer.records.length;
        search.unseenFields = answer.unseen_fields.filter((name) => search.unseenFields?.includes(name) ?? true);
        this.#table.append(answer.records);
        replace(counts, this.#countsOf(search));
      }
    } catch (error) {
      this.#fail(error, signal);

      // A search that was refused, as for a mistake in its filter, has nothing to go on with.
      if (!signal.aborted && search.cursor === null) {
        replace(this.#progress);
        this.#table.show([], "Nothing was searched.");
        return;
      }
    }

    // Another search or the tail may have taken over the table.
    if (running === this.#running) {
      this.#pause(search);
    }
  }

  #pause(search) {
    replace(this.#progress, this.#countsOf(search), search.isDone ? " · reached the end" : " · there are more");
    if (search.scanned > 0 && search.unseenFields.length > 0) {
      const text = `No record that was tested has the field ${search.unseenFields.join(" or ")}. Text needs 'single quotes', and the key is ROWKEY.`;
      this.#warning.append(notice(text, "warn"));
    }
    if (search.rows === 0) {
      this.#table.show([], search.isDone ? this.#nothingFound(search.query) : "Nothing found so far.");
    }
    if (!search.isDone) {
      const label = this.#isFiltered ? "Search further" : "Load more";
      replace(this.#more, el("button", { onclick: () => this.#step(search) }, label));
    }
  }

  #nothingFound(query) {
    const where = query.partition === null ? "" : ` in partition ${query.partition}`;
    if (query.where !== null) {
      return `No record${where} matches.`;
    }
    if (this.#searched === "") {
      return `There are no records${where || " here"}.`;
    }
    return `No record${where} ${query.whole_key ? "has the key" : "contains"} “${this.#searched}”. Case matters.`;
  }

  #countsOf({ found, scanned }) {
    return this.#isFiltered ? `${count(found)} found in ${plural(scanned, "record")}` : plural(found, "record");
  }

  #toggleTail() {
    if (this.#live.ariaPressed === "true") {
      this.#running.abort();
    } else if (this.#form.reportValidity()) {
      this.#tail();
    }
  }

  async #tail() {
    const signal = this.#begin();
    const running = this.#running;
    const query = { ...this.#query(), from: "end", limit: MAX_ROWS };
    const totals = { found: 0, scanned: 0 };
    const showState = (text) => replace(this.#progress, el("span", { class: "busy" }, text));
    this.#reset("Waiting for new records…");
    this.#live.ariaPressed = "true";

    try {
      let cursor = null;
      while (!signal.aborted) {
        const answer = await this.#fetch(query, cursor, signal);
        cursor = answer.cursor;
        totals.found += answer.records.length;
        totals.scanned += answer.scanned;
        this.#table.prepend(answer.records.toReversed(), MAX_ROWS);

        // A search must not miss a match, so it hurries. Without one, the newest records matter.
        const isBehind = !answer.is_done;
        if (isBehind && this.#isFiltered) {
          showState(`Live, but behind the topic · ${this.#countsOf(totals)}`);
          continue;
        }

        if (isBehind) {
          cursor = await this.#skipToEnd(query, signal);
        }
        showState(isBehind ? "Live · the topic is faster than this view, which skips records" : `Live · ${this.#countsOf(totals)}`);
        await sleep(TAIL_PAUSE_MS, signal);
      }
    } catch (error) {
      this.#fail(error, signal);
    }

    if (running === this.#running) {
      this.#live.ariaPressed = "false";
      replace(this.#progress, `Stopped · ${this.#countsOf(totals)}`);
    }
  }

  /** Shows the newest records, and returns the cursor after them. */
  async #skipToEnd(query, signal) {
    const { cursor } = await this.#fetch(query, null, signal);
    const newest = await this.#fetch({ ...query, from: "newest" }, cursor, signal);
    this.#table.show(newest.records);
    return cursor;
  }
}
