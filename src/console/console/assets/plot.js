// Plots: a line over time or over any number, and bars.

import { el, replace, svg } from "./dom.js";
import * as format from "./format.js";

const MARGIN = { top: 8, right: 6, bottom: 20, left: 54 };
const PIXELS_PER_X_LABEL = 130;

/** A line through points `[x, y]` in the order of x. The pointer and the arrow keys read values. */
export class Plot {
  #formatX;
  #formatY;
  #points = [];
  #showsLast;
  #hasEnded = false;
  #selected = null;
  #reading = el("span", { class: "reading" });
  #canvas = svg("svg", { "aria-hidden": "true" });

  /** Without `showsLast`, a value is shown only under the pointer, for a page that has a newer one. */
  constructor(title, { formatY = format.short, formatX = format.clock, showsLast = true } = {}) {
    this.#showsLast = showsLast;
    this.#formatX = formatX;
    this.#formatY = formatY;
    this.node = el(
      "figure",
      {
        class: "plot card",
        tabindex: 0,
        onpointermove: (event) => this.#select(this.#nearest(event.clientX)),
        onpointerleave: () => this.#select(null),
        onblur: () => this.#select(null),
        onkeydown: (event) => this.#step(event.key),
      },
      el("figcaption", {}, el("span", {}, title), this.#reading),
      el("div", { class: "canvas" }, this.#canvas),
    );
    new ResizeObserver(() => this.#draw()).observe(this.node);
  }

  /** With `hasEnded`, the last point is not the present value, so its reading has its time. */
  show(points, hasEnded = false) {
    this.#hasEnded = hasEnded;
    this.#points = points.filter(([, y]) => y !== null);
    this.#draw();
    return this;
  }

  #select(index) {
    this.#selected = index;
    this.#draw();
  }

  #step(key) {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
    if (step) {
      const last = this.#points.length - 1;
      this.#select(Math.min(Math.max((this.#selected ?? last) + step, 0), last));
    }
  }

  #nearest(clientX) {
    if (this.#points.length < 2) {
      return null;
    }
    const { toX } = this.#scales();
    const pointer = clientX - this.#canvas.getBoundingClientRect().left;
    const distances = this.#points.map(([x]) => Math.abs(toX(x) - pointer));
    return distances.indexOf(Math.min(...distances));
  }

  #scales() {
    const { width, height } = this.#canvas.getBoundingClientRect();
    const [first] = this.#points[0];
    const [last] = this.#points.at(-1);
    const ticks = ticksOf(this.#points.map(([, y]) => y), this.#formatY === format.bytes);
    return {
      ticks,
      toX: scale(first, last, MARGIN.left, width - MARGIN.right),
      toY: scale(ticks[0], ticks.at(-1), height - MARGIN.bottom, MARGIN.top),
    };
  }

  #draw() {
    const selected = this.#points[this.#selected];
    const shown = selected ?? this.#points.at(-1);
    replace(
      this.#reading,
      shown && (selected || this.#hasEnded) && el("small", {}, this.#formatX(shown[0])),
      (selected || this.#showsLast) && (shown ? this.#formatY(shown[1]) : format.UNKNOWN),
    );

    if (this.#points.length < 2) {
      replace(this.#canvas, svg("text", { x: "50%", y: "50%", "text-anchor": "middle" }, "Waiting for samples…"));
      return;
    }

    const { ticks, toX, toY } = this.#scales();
    const left = toX(this.#points[0][0]);
    const right = toX(this.#points.at(-1)[0]);
    const bottom = toY(ticks[0]);
    const line = `M${this.#points.map(([x, y]) => `${toX(x)},${toY(y)}`).join("L")}`;

    const grid = ticks.map((tick) => [
      svg("path", { class: "grid", d: `M${left},${Math.round(toY(tick)) + 0.5}H${right}` }),
      svg("text", { x: left - 8, y: toY(tick) + 4, "text-anchor": "end" }, this.#formatY(tick)),
    ]);
    replace(
      this.#canvas,
      grid,
      this.#xLabels(toX, right - left, bottom + 16),
      svg("path", { class: "area", d: `${line}V${toY(0)}H${left}Z` }),
      svg("path", { class: "line", d: line }),
      selected && svg("path", { class: "cursor", d: `M${toX(selected[0])},${MARGIN.top}V${bottom}` }),
      svg("circle", { cx: toX(shown[0]), cy: toY(shown[1]), r: 3 }),
    );
  }

  #xLabels(toX, width, y) {
    const [first] = this.#points[0];
    const [last] = this.#points.at(-1);
    const gaps = Math.max(Math.floor(width / PIXELS_PER_X_LABEL), 1);

    const labels = [];
    for (let at = 0; at <= gaps; at += 1) {
      const x = first + ((last - first) * at) / gaps;
      const anchor = { 0: "start", [gaps]: "end" }[at] ?? "middle";
      const text = this.#formatX(x);
      if (text !== labels.at(-1)?.textContent) {
        labels.push(svg("text", { x: toX(x), y, "text-anchor": anchor }, text));
      }
    }
    return labels;
  }
}

/** The plots of the rate and the size, which the cluster, a broker and a topic all have. */
export class TrafficPlots {
  #rate = new Plot("Records per second");
  #size = new Plot("Size on disk", { formatY: format.bytes });
  node = el("div", { class: "plots" }, this.#rate.node, this.#size.node);

  show({ records_per_second, size, is_fenced }) {
    this.#rate.show(records_per_second, is_fenced);
    this.#size.show(size, is_fenced);
  }
}

/** A bar for each pair of a label and a number. */
export function bars(title, pairs) {
  const largest = Math.max(...pairs.map(([, value]) => Math.abs(value)));
  const rows = pairs.map(([label, value]) => [
    el("span", { class: "label" }, label),
    meter(Math.abs(value), largest, value < 0 ? "bad" : "info"),
    el("span", { class: "number" }, format.count(value)),
  ]);
  return el("figure", { class: "plot card" }, el("figcaption", {}, title), el("div", { class: "bars" }, rows));
}

export function meter(value, largest, tone = "info") {
  const bar = el("i", { class: tone });
  bar.style.width = `${largest > 0 ? (100 * value) / largest : 0}%`;
  return el("span", { class: "meter", "aria-hidden": "true" }, bar);
}

function scale(from, to, start, end) {
  const span = to - from || 1;
  return (value) => start + ((value - from) / span) * (end - start);
}

/** A few round values that enclose zero and all of `values`. Sizes are round in powers of 1024. */
function ticksOf(values, isSize) {
  const lowest = Math.min(0, ...values);
  const highest = Math.max(0, ...values);
  if (lowest === highest) {
    return [0, 1];
  }

  const unit = isSize ? 1024 ** Math.floor(Math.log2(highest) / 10) : 1;
  const wanted = (highest - lowest) / unit / 3;
  const magnitude = 10 ** Math.floor(Math.log10(wanted));
  const roundStep = unit * magnitude * [1, 2, 5, 10].find((factor) => factor * magnitude >= wanted);
  const step = values.every(Number.isInteger) ? Math.max(roundStep, 1) : roundStep;

  const ticks = [];
  for (let at = Math.floor(lowest / step); at <= Math.ceil(highest / step); at += 1) {
    ticks.push(at * step);
  }
  return ticks;
}
