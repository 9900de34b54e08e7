// The page of healing: what is wrong with the placement of replicas, and the moves that repair it.

import { fixedChangeButton } from "./changes.js";
import { el, update } from "./dom.js";
import { bytes, count, sentence } from "./format.js";
import { badge, code, faint, figure, heading, link, notice, section } from "./layout.js";
import { meter } from "./plot.js";
import { Table } from "./table.js";

const MODES = { off: "Off", advise: "Only advises", act: "Acts by itself" };

const PROBLEM_COLUMNS = [
  { title: "Problem", class: "wide", cell: (problem) => code(problem.id) },
  { title: "Reason", class: "main wraps", cell: reasonOf },
  { title: "State", cell: stateBadge },
  { title: "Moves left", class: "number wide", cell: (problem) => count(problem.planned + problem.moving) },
];

const MOVE_COLUMNS = [
  { title: "Partition", class: "main", cell: (move) => link("topic", move.topic, `${move.topic}-${move.partition}`) },
  { title: "Brokers", cell: (move) => `${move.from.join(", ")} → ${move.to.join(", ")}` },
  { title: "Problem", class: "wide", cell: (move) => code(move.problem) },
  { title: "Size", class: "number wide", cell: (move) => bytes(move.bytes) },
  { title: "Copied", class: "number", cell: progressOf },
];

export async function healingPage(page) {
  const status = el("span", { class: "status" });
  const unmeasured = el("div");
  const figures = el("dl", { class: "figures card" });
  const problems = new Table(PROBLEM_COLUMNS);
  const moves = new Table(MOVE_COLUMNS);
  const more = el("p");

  const apply = fixedChangeButton(page, "Apply plan", "apply-healing", {});
  const pause = fixedChangeButton(page, "Pause", "pause-healing", {});
  const resume = fixedChangeButton(page, "Resume", "resume-healing", {});
  const cancel = fixedChangeButton(page, "Cancel moves", "cancel-healing", {});

  await page.watch(() => page.get("healing"), (healing) => {
    const total = (field) => healing.problems.reduce((sum, problem) => sum + problem[field], 0);
    const isOff = healing.mode === "off";
    const isPaused = healing.hold !== "none";

    apply.hidden = !healing.problems.some((problem) => problem.planned > 0 && problem.waits !== null);
    pause.hidden = isPaused || isOff;
    resume.hidden = !isPaused;
    cancel.hidden = total("moving") === 0;

    update(status, badge(MODES[healing.mode] ?? healing.mode, isOff ? "none" : "info"), isPaused && badge("Paused", "warn"));
    unmeasured.hidden = healing.unmeasured.length === 0;
    update(unmeasured, notice(`The disks of these brokers are unknown: ${healing.unmeasured.join(", ")}.`, "warn"));
    update(
      figures,
      figure("Problems", count(healing.problems.length), healing.problems.length > 0 ? "warn" : "none"),
      figure("Moving", count(total("moving"))),
      figure("Planned", count(total("planned"))),
      figure("To copy", bytes(total("bytes"))),
    );

    problems.show(healing.problems, isOff ? "Healing looks at nothing while milena.healing.mode is off." : "Nothing needs to move for lost brokers, full disks, racks or new brokers.");
    moves.show(healing.moves);
    const hidden = total("moving") + total("planned") - healing.moves.length;
    update(more, hidden > 0 && faint(`And ${count(hidden)} more.`));
  });

  return [
    heading({ title: "Healing", parent: { route: "cluster", name: "Cluster" }, status, actions: [apply, pause, resume, cancel] }),
    unmeasured,
    figures,
    section("Problems", problems.node),
    section("Moves", moves.node, more),
  ];
}

function reasonOf({ reason, waits, obstacles }) {
  const remarks = waits === null ? obstacles : [waits, ...obstacles];
  return [sentence(reason), remarks.map((remark) => el("p", {}, faint(sentence(remark))))];
}

function stateBadge({ planned, moving, waits, is_stalled }) {
  if (is_stalled) {
    return badge("Stalled", "bad");
  }
  if (moving > 0) {
    return badge("Moving", "info");
  }
  if (waits !== null) {
    return badge("Waiting", "warn");
  }
  return planned > 0 ? badge("Next", "info") : badge("Blocked", "bad");
}

function progressOf(move) {
  if (move.copied === null) {
    return faint("planned");
  }
  return el("span", { class: "lag" }, bytes(move.copied), meter(move.copied, move.bytes));
}
