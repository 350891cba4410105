// A topic: its summary, and a tab for each of its aspects.
import { callApi, mayWrite } from "./api.js";
import { bytes, plural } from "./format.js";
import { messagesTab } from "./messages.js";
import { box, card, element, failure, faint, heading, loading, unreachableBrokers, warning } from "./parts.js";
import { address } from "./route.js";
import { withSizes } from "./sizes.js";
import { filteredTable } from "./table.js";
import { settingsTab } from "./topic-settings.js";
import { writeTab } from "./topic-write.js";

/** @typedef {import("./route.js").Page} Page */

/** @param {{unread_groups: number, unreachable: string[]}} consumers */
export function missingConsumers(consumers) {
  const groups = consumers.unread_groups;
  const unread = groups ? [warning(`Consumers may be missing: ${plural(groups, "group")} could not be read in time, or with your ACLs.`)] : [];
  return [...unreachableBrokers(consumers), ...unread];
}

/** @type {Page} */
function partitionsTab({ path: [topic], filters }) {
  const load = async () => {
    const partitions = await callApi({ partitions: topic });
    const { table, remarks } = await withSizes(partitions, topic);
    return [...unreachableBrokers(partitions), filteredTable(table, filters, "None."), ...remarks];
  };
  return [card("", loading(load))];
}

/** @type {Page} */
function consumersTab({ path: [topic], filters }) {
  const load = async () => {
    /** @type {import("./table.js").Table & {unread_groups: number, unreachable: string[]}} */
    const consumers = await callApi({ consumers: topic });
    const { columns, rows } = consumers;
    const withoutTopic = { columns: columns.slice(1), rows: rows.map((row) => row.slice(1)) };
    return [filteredTable(withoutTopic, filters, "No group has offsets or assigned partitions in this topic."), ...missingConsumers(consumers)];
  };
  return [card("", loading(load))];
}

/** @param {string} topic */
async function summaryOf(topic) {
  const { table, remarks } = await withSizes(await callApi({ partitions: topic }), topic);
  const { columns, rows } = table;
  const column = (/** @type {string} */ name) => rows.map((row) => row[columns.indexOf(name)]);
  const facts = [plural(rows.length, "partition"), plural(column("replicas")[0].length, "replica")];
  if (columns.includes("size_bytes")) {
    const size = bytes(column("size_bytes").reduce((sum, partitionSize) => sum + partitionSize, 0));
    facts.push(remarks.length ? `at least ${size}` : size);
  }
  return facts.join(" · ");
}

/** @type {Page} */
export function topicPage(route) {
  const [topic, tab = "Messages"] = route.path;
  const tabs = new Map([
    ["Messages", messagesTab],
    ["Partitions", partitionsTab],
    ["Consumers", consumersTab],
    ["Settings", settingsTab],
  ]);
  if (mayWrite()) tabs.set("Write", writeTab);
  const links = [...tabs.keys()].map((name) => element("a", { href: address(["topic", topic, name]), ariaCurrent: name === tab ? "page" : null }, name));
  const content = tabs.get(tab)?.(route) ?? [failure("There is no such tab.")];
  const summary = faint("");
  // the tab shows the reason if the topic cannot be described
  summaryOf(topic).then((text) => summary.append(text), () => summary.remove());
  return [box("page-title", heading(topic), summary), element("nav", { className: "tabs" }, ...links), ...content];
}
