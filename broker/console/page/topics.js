// The list of topics, with their sizes and consumers.
import { callApi, mayWrite } from "./api.js";
import { field, form, numberOrNull } from "./forms.js";
import { box, card, element, faint, heading, link, loading, reasonOf, warning } from "./parts.js";
import { address, navigate } from "./route.js";
import { withSizes } from "./sizes.js";
import { filteredTable } from "./table.js";
import { missingConsumers } from "./topic.js";

const COLUMNS = ["topic", "size_bytes", "replicated_bytes", "partitions", "replicas", "under_replicated", "offline"];
const GROUPS_SHOWN_MAX = 2;

function creationForm() {
  /** @param {Record<string, string>} values */
  const create = async ({ topic, partitions, replicas }) => {
    await callApi({ change: { "create-topic": { topic, partitions: numberOrNull(partitions), replicas: numberOrNull(replicas) } } });
    navigate(address(["topic", topic]));
  };
  const optional = { type: "number", min: "1", placeholder: "default" };
  const fields = [field("Name", "topic", { required: true }), field("Partitions", "partitions", optional), field("Replicas", "replicas", optional)];
  return card("New topic", form(fields, { Create: create }));
}

/** @param {string} topic @param {string[]} groups */
function consumersCell(topic, groups) {
  const links = groups.slice(0, GROUPS_SHOWN_MAX).map((group) => link(address(["group", group]), group));
  if (groups.length > links.length) links.push(link(address(["topic", topic, "Consumers"]), `+${groups.length - links.length}`));
  return links.length ? box("links", ...links) : faint("–");
}

/** Fills the cells, by topic, when the groups have been read. That takes longer than listing the topics. @param {Map<string, HTMLElement>} cells */
async function fillConsumers(cells) {
  /** @type {Map<string, string[]>} */
  const groupsByTopic = new Map([...cells.keys()].map((topic) => [topic, []]));
  const consumers = await callApi({ consumers: null });
  for (const [topic, group] of consumers.rows) groupsByTopic.get(topic)?.push(group);
  for (const [topic, groups] of groupsByTopic) cells.get(topic)?.replaceChildren(consumersCell(topic, groups));
  return missingConsumers(consumers);
}

/** @param {Record<string, string>} filters */
async function topicsTable(filters) {
  const { table: topics, remarks } = await withSizes(await callApi("topics"), null);
  const cells = new Map(topics.rows.map(([topic]) => [topic, box("", faint("…"))]));
  const columns = COLUMNS.filter((column) => topics.columns.includes(column));
  const rows = topics.rows.map((row) => [...columns.map((column) => row[topics.columns.indexOf(column)]), cells.get(row[0])]);
  const table = filteredTable({ columns: [...columns, "consumers"], rows }, filters, "There is no topic that you may describe.");
  const shown = box("", table, ...remarks);
  fillConsumers(cells)
    .catch((error) => [warning(`The consumers are unknown: ${reasonOf(error)}`)])
    .then((warnings) => {
      shown.append(...warnings);
      table.dispatchEvent(new Event("cellschange"));
    });
  return [shown];
}

/** @type {import("./route.js").Page} */
export function topicsPage({ filters }) {
  const creation = Object.assign(creationForm(), { hidden: true });
  const toggle = () => {
    creation.hidden = !creation.hidden;
    creation.querySelector("input")?.focus();
  };
  const title = box("page-title", heading("Topics"), mayWrite() ? element("button", { onclick: toggle }, "New topic") : "");
  return [title, creation, card("", loading(() => topicsTable(filters)))];
}
