// The page of ACLs, users and quotas.

import { aclList, addAclButton, permissionCheck } from "./acls.js";
import { changeButton, fixedChangeButton, numberOf } from "./changes.js";
import { el } from "./dom.js";
import { bytes, count } from "./format.js";
import { field, heading, select, tabs } from "./layout.js";
import { list } from "./list.js";
import { href } from "./page.js";

const QUOTAS = new Map([
  ["producer_byte_rate", "Bytes written per second"],
  ["consumer_byte_rate", "Bytes read per second"],
  ["request_percentage", "Percent of a broker's thread"],
  ["controller_mutation_rate", "Partitions created or deleted per second"],
  ["connection_creation_rate", "New connections per second"],
]);

const ENTITY_TYPES = [
  ["user", "User"],
  ["client-id", "Client id"],
  ["ip", "IP address"],
];

/** Kafka's tools print a default in this way. */
const DEFAULT = "<default>";

export async function accessPage(page) {
  const actions = [addAclButton(page), passwordButton(page, "Create user"), quotaButton(page, "Set quota")];
  return [
    heading({ title: "Access", actions }),
    tabs(page, { ACLs: aclList, "Why denied?": permissionCheck, Users: userList, Quotas: quotaList }, await usualTab(page)),
  ];
}

/** Without an authorizer there are no ACLs, but there may be quotas. The tabs show errors themselves. */
async function usualTab(page) {
  const first = (list) => page.get(list, { limit: 1 }).catch(() => ({}));
  const [acls, quotas] = await Promise.all([first("acls"), first("quotas")]);
  return acls.is_disabled && quotas.total > 0 ? "Quotas" : "ACLs";
}

function userList(page) {
  const buttons = ({ name }) => [passwordButton(page, "New password", name), fixedChangeButton(page, "Delete", "delete-user", { name })];
  const columns = [
    { title: "User", class: "main", cell: ({ name }) => el("a", { href: href("access", { q: `User:${name}` }) }, name) },
    { title: "Mechanisms", class: "wide", cell: (user) => user.mechanisms },
    { title: "", class: "buttons", cell: buttons },
  ];
  const empty = "There are no SCRAM users. The brokers do not list users who log in otherwise.";
  return list(page, { load: (query) => page.get("users", query), columns, filter: "Filter users", empty });
}

function passwordButton(page, label, existing = null) {
  return changeButton(page, label, "set-user", () => {
    const replaces = existing !== null;
    const name = el("input", { required: true, spellcheck: "false", autocomplete: "off", value: existing, readonly: replaces });
    const [password, again] = [1, 2].map(() => el("input", { type: "password", required: true, autocomplete: "new-password" }));

    function request() {
      if (password.value !== again.value) {
        throw new Error("The passwords differ.");
      }
      return { name: name.value, password: password.value, replaces };
    }

    const fields = [field("Name", name), el("div", { class: "row" }, field("Password", password), field("The same again", again))];
    return { fields, request, nextPage: () => href("access", { tab: "Users" }) };
  });
}

function quotaList(page) {
  const buttons = (row) => [
    quotaButton(page, "Alter", row),
    fixedChangeButton(page, "Remove", "set-quota", { entity: row.entity, quota: row.quota, limit: null }),
  ];
  const columns = [
    { title: "For", class: "key", cell: (row) => row.name },
    { title: "Quota", class: "main wraps", cell: (row) => QUOTAS.get(row.quota) ?? row.quota },
    { title: "Limit", class: "number", cell: limitOf },
    { title: "", class: "buttons", cell: buttons },
  ];
  return list(page, { load: (query) => page.get("quotas", query), columns, filter: "Filter quotas", empty: "There are no quotas." });
}

function limitOf({ quota, limit }) {
  return el("span", { title: limit }, quota.endsWith("_byte_rate") ? bytes(limit) : count(limit));
}

function quotaButton(page, label, initial = { entity: {} }) {
  return changeButton(page, label, "set-quota", () => {
    const parts = ENTITY_TYPES.map(([type, title]) => {
      const value = initial.entity[type] === null ? DEFAULT : initial.entity[type];
      return { type, title, input: el("input", { spellcheck: "false", value }) };
    });
    const quota = select([...QUOTAS], initial.quota);
    const limit = el("input", { type: "number", min: 0, step: "any", required: true, value: initial.limit });

    function request() {
      const named = parts.filter(({ input }) => input.value !== "");
      const entity = Object.fromEntries(named.map(({ type, input }) => [type, input.value === DEFAULT ? null : input.value]));
      return { entity, quota: quota.value, limit: numberOf(limit) };
    }

    const fields = [
      el("div", { class: "row" }, parts.map(({ title, input }) => field(title, input))),
      el("small", { class: "faint" }, `Name a user, a client id, both, or an address. ${DEFAULT} is each one without a quota of its own.`),
      field("Quota", quota),
      field("Limit on each broker", limit),
    ];
    return { fields, request, nextPage: () => href("access", { tab: "Quotas" }) };
  });
}
