// What `milena explain` says about a topic, group, transaction or broker, at the top of its page.

import { el, update } from "./dom.js";
import { count, sentence, time, words } from "./format.js";
import { code, faint, link } from "./layout.js";

const TONES = { error: "bad", warning: "warn" };

/** Returns at once and fills in later: the answer is slow when a broker is unreachable. */
export function explanation(page, kind, name) {
  const findings = el("div", { class: "findings" });
  const verdict = el("span", {}, "Looking for problems…");
  const history = el("div", { class: "history" });

  function show(answer) {
    const isOwn = (about) => about?.kind === kind && about.name === name;
    update(findings, answer.findings.map((finding) => findingOf(isOwn(finding.about) ? { ...finding, about: null } : finding)));
    update(verdict, answer.findings.length === 0 && `${sentence(answer.summary)} `, el("b", {}, historyTitle(answer)));
    update(
      history,
      answer.unknown.map((text) => el("p", { class: "faint" }, sentence(`could not check ${text}`))),
      answer.history.length + answer.unknown.length === 0 && el("p", { class: "faint" }, `No node has recorded an event of this ${kind}.`),
      el("ol", {}, answer.history.toReversed().map(eventOf)),
    );
  }

  // The rest of the page is of use without an explanation, so a failure is shown only here.
  function unexplained(error) {
    return { summary: "there is no explanation", findings: [], history: [], unknown: [`this ${kind}: ${error.message}`] };
  }

  page.watch(() => page.get("explain", { kind, name }).catch(unexplained), show);
  return el("div", { class: "explanation" }, findings, el("details", {}, el("summary", {}, verdict), history));
}

function historyTitle({ history, unknown }) {
  const title = history.length === 0 ? "History" : `History (${history.length})`;
  return unknown.length === 0 ? title : `${title}, and what could not be checked`;
}

export function findingOf({ severity, what, since, cause, advice, about }) {
  return el(
    "div",
    { class: `finding ${TONES[severity]}` },
    el("p", {}, el("b", {}, sentence(what)), since !== null && [" ", faint(`Since ${time(since)}.`)]),
    el(
      "dl",
      { class: "facts" },
      cause !== null && [el("dt", {}, "Why"), el("dd", {}, sentence(cause))],
      advice && [el("dt", {}, "What to do"), el("dd", {}, withCommands(sentence(advice)))],
      about && [el("dt", {}, "Go to"), el("dd", {}, link(about.kind, about.name, `${words(about.kind)} ${about.name}`))],
    ),
  );
}

/** Advice has its commands in backticks. */
function withCommands(advice) {
  return advice.split("`").map((part, at) => (at % 2 === 1 ? code(part) : part));
}

function eventOf(event) {
  const repeats = event.count > 1 && faint(` ${count(event.count)} times, last at ${time(event.last_time)}.`);
  return el(
    "li",
    {},
    el("time", {}, time(event.time)),
    el("span", {}, sentence(event.text), repeats),
    faint(`node ${event.node}`),
  );
}
