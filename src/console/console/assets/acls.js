// The list of ACLs, and why a user may or may not do something.

import { changeButton, fixedChangeButton } from "./changes.js";
import { el, replace } from "./dom.js";
import { sentence, words } from "./format.js";
import { badge, code, faint, field, notice, select } from "./layout.js";
import { list } from "./list.js";
import { Table } from "./table.js";

export async function aclList(page) {
  let isDisabled = false;
  async function load(query) {
    const answer = await page.get("acls", query);
    isDisabled = answer.is_disabled;
    return answer;
  }

  const acls = await list(page, { load, columns: columns(page), filter: "Filter by user or resource", empty: "There are no ACLs yet." });
  return isDisabled ? notice("The brokers have no authorizer, so every user may do everything.", "info") : acls;
}

function columns(page) {
  const rule = (acl) => [
    badge(`${acl.permission} ${acl.operation}`, acl.permission === "Allow" ? "good" : "bad"),
    faint(` ${words(acl.resource_type)} ${acl.pattern_type === "Prefixed" ? "with the prefix " : ""}`),
    code(acl.name),
    acl.host !== "*" && [faint(" from "), code(acl.host)],
  ];
  return [
    { title: "Principal", class: "key", cell: (acl) => acl.principal },
    { title: "Rule", class: "main wraps", cell: rule },
    { title: "", class: "buttons", cell: (acl) => fixedChangeButton(page, "Remove", "remove-acl", acl) },
  ];
}

export function addAclButton(page) {
  return changeButton(page, "Add ACL", "add-acls", () => {
    const permission = select([["Allow", "Allow"], ["Deny", "Deny"]]);
    const isPrefix = el("input", { type: "checkbox" });
    const operations = el("div", { class: "toolbar", role: "group", "aria-label": "Operations" });
    const choice = (name) => el("label", { class: "check" }, el("input", { type: "checkbox", value: name }), name);
    const target = targetFields(page, {}, (names) => replace(operations, [...names, "All"].map(choice)));

    function request() {
      const common = { ...target.value(), permission: permission.value, pattern_type: isPrefix.checked ? "Prefixed" : "Literal" };
      return { acls: [...operations.querySelectorAll(":checked")].map((box) => ({ ...common, operation: box.value })) };
    }

    const fields = [
      el("div", { class: "row" }, target.user, target.host),
      el("div", { class: "row" }, target.resource),
      el("label", { class: "check" }, isPrefix, "The name is a prefix"),
      field("Permission", permission),
      operations,
    ];
    return { fields, request };
  });
}

/** The question is in the address, so it is asked again after a change. */
export function permissionCheck(page) {
  const { parameters } = page;
  const operation = select([]);
  const option = (name) => el("option", { selected: name === parameters.operation }, name);
  const target = targetFields(page, parameters, (names) => replace(operation, names.map(option)));
  const result = el("div", { class: "result", "aria-live": "polite" });

  async function ask(event) {
    event?.preventDefault();
    const question = { ...target.value(), operation: operation.value };
    page.remember(question);
    try {
      replace(result, verdictOf(page, await page.get("verdict", question)));
    } catch (error) {
      replace(result, notice(sentence(error.message), "bad"));
    }
  }

  if (parameters.principal) {
    ask();
  }
  const submit = el("button", { class: "primary" }, "Check");
  const fields = [target.user, target.resource, field("Operation", operation), target.host];
  return [el("form", { class: "toolbar question", onsubmit: ask }, fields, submit), result];
}

function verdictOf(page, { wanted, is_allowed, summary, acls, doubts }) {
  const lacksAcl = !is_allowed && acls.every((acl) => acl.permission === "Allow");
  return [
    el(
      "div",
      { class: `finding ${is_allowed ? "good" : "bad"}` },
      el("b", {}, sentence(summary)),
      doubts.map((doubt) => el("p", {}, sentence(`but ${doubt}`))),
      wanted.resource_type === "Topic" && wanted.operation === "Read" && el("p", {}, "A consumer also needs Read on its group."),
      lacksAcl && el("p", {}, fixedChangeButton(page, "Allow it", "add-acls", { acls: [wanted] })),
    ),
    acls.length > 0 && new Table(columns(page)).show(acls).node,
  ];
}

/** The fields for who uses which resource. `onOperations` gets the operations of the chosen type. */
function targetFields(page, initial, onOperations) {
  const operations = new Map(page.session.acl_operations);
  const principal = el("input", { required: true, spellcheck: "false", value: initial.principal });
  const host = el("input", { placeholder: "any", spellcheck: "false", value: initial.host });
  const name = el("input", { required: true, spellcheck: "false", value: initial.name });
  const type = select([...operations.keys()].map((kind) => [kind, words(kind)]), initial.resource_type, { onchange });

  function onchange() {
    name.disabled = type.value === "Cluster";
    onOperations(operations.get(type.value));
  }

  onchange();
  return {
    user: field("User", principal),
    host: field("Client address", host),
    resource: [field("Resource", type), field("Name", name)],
    value: () => ({ principal: principal.value, host: host.value, resource_type: type.value, name: name.value }),
  };
}
