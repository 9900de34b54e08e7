// What `milena doctor` finds, at the top of the front page.

import { el, update } from "./dom.js";
import { findingOf } from "./explain.js";
import { plural, sentence } from "./format.js";
import { badge, faint, link, notice } from "./layout.js";
import { SLOW_REFRESH_MS } from "./page.js";

/** Returns at once and fills in later, since a group that lags is watched for some seconds. */
export function checkup(page) {
  const verdict = el("span", {}, faint("Looking for problems…"));
  const findings = el("div", { class: "findings" });
  const summary = el("summary");
  const unknown = el("div", { class: "history" });
  const details = el("details", {}, summary, unknown);
  const node = el("div", { class: "explanation", hidden: true }, findings, details);

  function show(answer) {
    update(verdict, verdictOf(answer));
    update(findings, answer.findings.map(findingOf), answer.idle_groups.length > 0 && idleNotice(answer.idle_groups));
    update(summary, el("b", {}, `What could not be checked (${answer.unknown.length})`));
    update(unknown, answer.unknown.map((text) => el("p", { class: "faint" }, sentence(text))));
    details.hidden = answer.unknown.length === 0;
    node.hidden = details.hidden && answer.findings.length === 0;
  }

  // The rest of the page is of use without the check, so a failure is shown only here.
  function unchecked(error) {
    return { has_failed: true, findings: [], idle_groups: [], unknown: [error.message] };
  }

  page.watch(() => page.get("problems").catch(unchecked), show, SLOW_REFRESH_MS);
  return { verdict, node };
}

/** Only a complete check without findings says "Healthy". */
function verdictOf({ findings, unknown, idle_groups, has_failed }) {
  if (findings.length > 0) {
    return badge(plural(findings.length, "problem"), findings[0].severity === "error" ? "bad" : "warn");
  }
  if (idle_groups.length > 0) {
    return badge(`${plural(idle_groups.length, "group")} stopped`, "warn");
  }
  if (has_failed) {
    return badge("Not checked");
  }
  return unknown.length > 0 ? badge("No problem found") : badge("Healthy", "good");
}

/** A consumer that closes because of a poison record looks like a job that is done for today. */
function idleNotice(groups) {
  const links = groups.map((name, at) => [at > 0 && ", ", link("group", name)]);
  return notice(["These groups have stopped, and records wait for them: ", links], "none");
}
