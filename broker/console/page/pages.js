// The pages, by the first part of their address. Those that are only a table are defined here.
import { callApi } from "./api.js";
import { groupPage } from "./group.js";
import { healthPage } from "./health.js";
import { loadPage } from "./load.js";
import { card, heading, loading } from "./parts.js";
import { filteredTable, tableCard } from "./table.js";
import { topicPage } from "./topic.js";
import { topicsPage } from "./topics.js";

/** @typedef {import("./route.js").Page} Page */

/** @param {string} title @param {string} call @param {string} whenEmpty @returns {Page} */
function tablePage(title, call, whenEmpty) {
  return ({ filters }) => [heading(title), tableCard(call, filters, whenEmpty)];
}

/** @type {Page} */
function brokerPage({ path: [id], filters }) {
  return [heading(`Settings of broker ${id}`), tableCard({ configs: ["broker", id] }, filters)];
}

/** @type {Page} */
function aclsPage({ filters }) {
  const load = async () => {
    const acls = await callApi("acls");
    const whenEmpty = acls.disabled ? "The cluster has no authorizer, so every user may do everything." : "There are no ACLs.";
    return [filteredTable(acls, filters, whenEmpty)];
  };
  return [heading("ACLs"), card("", loading(load))];
}

export const PAGES = new Map([
  ["overview", healthPage],
  ["load", loadPage],
  ["broker", brokerPage],
  ["topics", topicsPage],
  ["topic", topicPage],
  ["groups", tablePage("Groups", "groups", "There is no group that you may describe.")],
  ["group", groupPage],
  ["acls", aclsPage],
  ["quotas", tablePage("Quotas", "quotas", "There are no quotas.")],
  ["log-dirs", tablePage("Log directories", "log-dirs", "There are no log directories.")],
]);

/** The entry of the menu under which a page belongs, if it has none of its own. */
export const SECTIONS = new Map([
  ["broker", "overview"],
  ["topic", "topics"],
  ["group", "groups"],
]);
