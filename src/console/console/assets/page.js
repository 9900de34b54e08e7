// The life of one page: its address, its requests and their refreshes. All of them end when the
// user leaves it.

import * as api from "./api.js";
import { el, replace, update } from "./dom.js";

const REFRESH_MS = 5000;

/** For pages with plots. */
export const LIVE_REFRESH_MS = 1000;

/** If answers are slow, a live page pauses this many times as long, up to the usual pause. */
const PAUSE_FACTOR = 5;

/** For answers that cost the brokers much work. */
export const SLOW_REFRESH_MS = 20_000;

/** The address of a page, such as `#/topic?name=orders`. */
export function href(route, parameters = {}) {
  return `#/${route}${api.query(parameters)}`;
}

export function currentAddress() {
  const [, route, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  return { route, parameters: Object.fromEntries(new URLSearchParams(query)) };
}

/** The name in `clusters/NAME/`; null if the console has only one cluster. */
export function currentCluster(session) {
  return session.clusters.length === 0 ? null : location.pathname.split("/").at(-2);
}

export class Page {
  #left = new AbortController();
  #root;

  /** The failures of refreshes, by watch. A part of a page shares them with the whole. */
  #failures;
  #failureBox;

  constructor(root, session, whole = null) {
    this.#root = root;
    this.session = session;
    this.parameters = currentAddress().parameters;
    this.#failures = whole ? whole.#failures : new Map();
    this.#failureBox = whole ? whole.#failureBox : el("div", { class: "failures", role: "alert" });
    this.signal = whole ? AbortSignal.any([whole.signal, this.#left.signal]) : this.#left.signal;

    if (!whole) {
      root.after(this.#failureBox);
      this.signal.addEventListener("abort", () => this.#failureBox.remove());
    }
  }

  /** A part that can be left before the whole, such as a tab. */
  part(root) {
    return new Page(root, this.session, this);
  }

  leave() {
    this.#left.abort();
  }

  /** Shows what the async function `build` returns for this page, or why it failed. */
  async show(build) {
    replace(this.#root, el("p", { class: "loading" }, "Loading…"));

    let content;
    try {
      content = await build(this);
    } catch (error) {
      const retry = el("button", { onclick: () => location.reload() }, "Try again");
      content = el("div", { class: "empty failed", role: "alert" }, el("p", {}, error.message), retry);
    }

    if (!this.signal.aborted) {
      replace(this.#root, content);
    }
  }

  get(route, parameters) {
    return api.get(route, parameters, this.signal);
  }

  /** Puts `changes` into the address, so that a link and the back button lead to the same view. */
  remember(changes) {
    const { route, parameters } = currentAddress();
    history.replaceState(null, "", href(route, { ...parameters, ...changes }));
  }

  /**
   * Passes the result of `load` to `show`, now and every few seconds. Only the first failure is
   * thrown; after a later one the old data stays, with a warning. Returns a function that
   * refreshes at once.
   */
  async watch(load, show, pause = REFRESH_MS) {
    show(await load());

    let latest = 0;
    const refresh = async () => {
      latest += 1;
      const mine = latest;
      try {
        const data = await load();
        // A slow answer must not replace the answer to a later question.
        if (mine === latest) {
          show(data);
          this.#report(refresh, null);
        }
      } catch (error) {
        this.#report(refresh, this.signal.aborted ? null : error.message);
      }
    };

    this.signal.addEventListener("abort", () => this.#report(refresh, null));
    this.#repeat(refresh, pause);
    return refresh;
  }

  async #repeat(refresh, pause) {
    await sleep(pause, this.signal);
    while (!this.signal.aborted) {
      const started = performance.now();
      if (!document.hidden) {
        await refresh();
      }
      const rest = Math.min(PAUSE_FACTOR * (performance.now() - started), REFRESH_MS);
      await sleep(Math.max(pause, rest), this.signal);
    }
  }

  #report(watch, message) {
    if (message === null) {
      this.#failures.delete(watch);
    } else {
      this.#failures.set(watch, message);
    }

    const [first] = this.#failures.values();
    update(this.#failureBox, first && el("p", {}, el("b", {}, "This page is out of date. "), first));
  }
}

/** Ends early when `signal` is aborted. */
export function sleep(milliseconds, signal) {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, milliseconds);
    signal.addEventListener("abort", wake);
  });
}
