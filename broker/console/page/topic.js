// A topic: its summary, and a tab for each of its aspects.
import { callApi, mayWrite } from "./api.js";
import { count, plural } from "./format.js";
import { messagesTab } from "./messages.js";
import { box, card, failure, faint, heading, loading, tabs, unreachableBrokers, warning } from "./parts.js";
import { address } from "./route.js";
import { withSizes } from "./sizes.js";
import { filteredTable, firstRow, withoutFirstColumn } from "./table.js";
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
    return [filteredTable(withoutFirstColumn(consumers), filters, "No group has offsets or assigned partitions in this topic."), ...missingConsumers(consumers)];
  };
  return [card("", loading(load))];
}

/** @param {string} topic */
async function summaryOf(topic) {
  const summary = firstRow(await callApi({ "topic-summary": topic }));
  const facts = [plural(summary.partitions, "partition"), plural(summary.replicas, "replica")];
  if (summary.offline) facts.push(`${count(summary.offline)} offline`);
  // Compaction and transaction markers leave offsets without a record.
  if (summary.records !== null) facts.push(`up to ${plural(summary.records, "record")}`);
  if (summary.size !== null) facts.push(summary.size);
  if (summary.cleanup?.includes("compact")) facts.push("compacted");
  if (summary.cleanup?.includes("delete")) {
    const limits = [summary.retention_time, summary.retention_size].filter((limit) => limit !== "unlimited");
    facts.push(`retention ${limits.join(" or ") || "unlimited"}`);
  }
  return facts.join(" · ");
}

/** @type {Page} */
export function topicPage(route) {
  const [topic, tab = "Messages"] = route.path;
  const pages = new Map([
    ["Messages", messagesTab],
    ["Partitions", partitionsTab],
    ["Consumers", consumersTab],
    ["Settings", settingsTab],
  ]);
  if (mayWrite()) pages.set("Write", writeTab);
  const links = tabs([...pages.keys()], tab, (name) => address(["topic", topic, name]));
  const content = pages.get(tab)?.(route) ?? [failure("There is no such tab.")];
  const summary = faint("");
  // the tab shows the reason if the topic cannot be described
  summaryOf(topic).then((text) => summary.append(text), () => summary.remove());
  return [box("page-title", heading(topic), summary), links, ...content];
}
