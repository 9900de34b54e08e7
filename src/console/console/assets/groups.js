// The list of groups, and the page of one group.

import { deleteGroupButton } from "./deletions.js";
import { el, update } from "./dom.js";
import { explanation } from "./explain.js";
import { UNKNOWN, count, duration, words } from "./format.js";
import { badge, code, faint, figure, heading, link, section } from "./layout.js";
import { list } from "./list.js";
import { resetGroupButton, skipRecordButton } from "./offsets.js";
import { LIVE_REFRESH_MS, href } from "./page.js";
import { Plot, meter } from "./plot.js";
import { Table } from "./table.js";

/** A stable group may still be stuck, so it is not green. Every other state is one of a rebalance. */
const TONES = { Stable: "info", Empty: "none", Dead: "none" };

const GROUP_COLUMNS = [
  { title: "Group", class: "main", sort: "name", cell: (group) => link("group", group.name) },
  { title: "State", cell: stateBadge },
  { title: "Type", class: "wide", cell: (group) => group.type },
  { title: "Members", class: "number wide", cell: (group) => count(group.members) },
  { title: "Lag", class: "number", sort: "lag", cell: lagOf },
];

const MEMBER_COLUMNS = [
  { title: "Client", class: "key", cell: (member) => member.client_id },
  { title: "Member id", class: "main wide", cell: (member) => [code(member.id), member.instance_id && faint(` static: ${member.instance_id}`)] },
  { title: "Host", cell: (member) => code(member.host) },
  { title: "Partitions", class: "number", cell: (member) => count(member.partitions) },
];

const PARTITION_COLUMNS = [
  { title: "Topic", class: "key", cell: (partition) => link("topic", partition.topic) },
  { title: "Partition", class: "number", cell: (partition) => partition.partition },
  { title: "Client", class: "main wide", cell: clientsOf },
  { title: "Committed", class: "number wide", cell: committedOf },
  { title: "End offset", class: "number wide", cell: (partition) => count(partition.end) },
  { title: "Lag", class: "number", cell: lagOf },
  { title: "Oldest unread", class: "number", cell: ageOf },
];

export async function groupsPage(page) {
  const groups = await list(page, {
    load: async (query) => withLargestLag(await page.get("groups", query)),
    columns: GROUP_COLUMNS,
    opens: true,
    filter: "Filter groups",
    sort: "lag",
    empty: ["There are no groups yet. This makes one: ", code(`milena consume TOPIC --group readers -b ${page.session.bootstrap}`)],
  });
  return [heading({ title: "Groups" }), groups];
}

export async function groupPage(page) {
  const { name } = page.parameters;
  const status = el("span", { class: "status" });
  const figures = el("dl", { class: "figures card" });
  const lag = new Plot("Lag over time", { showsLast: false });
  const members = new Table(MEMBER_COLUMNS);
  const omittedMembers = el("p", { class: "faint" });
  let group = null;

  // One answer holds both the group and a page of its partitions.
  async function load(query) {
    group = await page.get("group", { name, ...query });
    const omitted = group.members.total - group.members.items.length;

    update(status, stateBadge(group), faint(`${group.type} group`));
    update(
      figures,
      figure("Lag", count(group.lag)),
      figure("Members", count(group.members.total)),
      figure("Partitions", count(group.partitions.total)),
      figure("Assignor", group.assignor || UNKNOWN),
      figure("Epoch", count(group.epoch)),
      figure("Coordinator", group.coordinator === null ? UNKNOWN : link("broker", group.coordinator, `Broker ${group.coordinator}`)),
    );
    lag.show(group.lag_history);
    members.show(group.members.items, "The group has no members now.");
    update(omittedMembers, omitted > 0 && `And ${count(omitted)} more.`);
    return withLargestLag(group.partitions);
  }

  const canSkip = (partition) => group.type !== "Share" && partition.lag > 0 && partition.note === null;
  const skip = { title: "", class: "buttons", cell: (partition) => canSkip(partition) && skipRecordButton(page, "Skip", name, partition) };
  const partitions = await list(page, { load, columns: [...PARTITION_COLUMNS, skip], empty: "The group has no offsets.", pause: LIVE_REFRESH_MS });
  const actions = [
    resetGroupButton(page, () => group),
    group.type !== "Share" && skipRecordButton(page, "Skip a record", name),
    deleteGroupButton(page, () => group),
  ];
  return [
    heading({ title: name, parent: { route: "groups", name: "Groups" }, status, actions }),
    explanation(page, "group", name),
    figures,
    el("div", { class: "plots" }, lag.node),
    section("Members", members.node, omittedMembers),
    section("Partitions", partitions),
  ];
}

/** It links to the records that the group reads next. */
function committedOf({ topic, partition, committed }) {
  const address = href("topic", { name: topic, partition, from: `offset:${committed}` });
  return committed === null ? UNKNOWN : el("a", { href: address }, count(committed));
}

/** In a share group, several members read one partition. */
function clientsOf({ client_id, members, note }) {
  return [client_id ?? faint("none"), members > 1 && faint(` and ${count(members - 1)} more`), note && faint(` · ${note}`)];
}

function stateBadge({ state }) {
  return badge(words(state ?? "Unknown"), TONES[state] ?? "warn");
}

/** Gives each row the largest lag of the page, which is the full length of a bar. */
function withLargestLag({ total, items }) {
  const largestLag = Math.max(0, ...items.map((item) => item.lag ?? 0));
  return { total, items: items.map((item) => ({ ...item, largestLag })) };
}

function ageOf({ lag_seconds }) {
  if (lag_seconds === null) {
    return UNKNOWN;
  }
  return lag_seconds === 0 ? "0 s" : duration(lag_seconds * 1000);
}

function lagOf({ lag, largestLag }) {
  return el("span", { class: "lag" }, count(lag), meter(lag ?? 0, largestLag));
}
