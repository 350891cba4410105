// The pages, by the first part of their address.
import { charts } from "./charts.js";
import { messages, POSITIONS } from "./messages.js";
import { address, ask, card, element, field, form, session, table } from "./parts.js";

/** @typedef {(...parts: string[]) => Promise<(Node | string)[]>} Page */

/** @param {string} text */
const title = (text) => element("h1", {}, text);
/** @param {unknown} call */
const listed = async (call, name = "") => card(name, table(await ask(call)));
/** @param {string} name @param {Node[]} children */
const forWriters = (name, ...children) => (session.mayWrite ? card(name, ...children) : "");
/** @param {string} text */
const numberOrNull = (text) => (text ? Number(text) : null);

/** Makes a change and shows a page anew. @param {unknown} wanted */
async function change(wanted, page = location.hash) {
  await ask({ change: wanted });
  if (page === location.hash) dispatchEvent(new Event("hashchange"));
  else location.hash = page;
}

/** @type {Page} */
async function topics() {
  const optional = { type: "number", min: "1", placeholder: "default" };
  const maker = form([field("Name", "topic", { required: true }), field("Partitions", "partitions", optional), field("Replicas", "replicas", optional)], {
    Create: ({ topic, partitions, replicas }) =>
      change({ "create-topic": { topic, partitions: numberOrNull(partitions), replicas: numberOrNull(replicas) } }, address("topic", topic)),
  });
  return [title("Topics"), forWriters("", maker), await listed("topics")];
}

/** @type {Page} */
async function settings(topic) {
  const setter = form([field("Setting", "name", { required: true }), field("Value", "value", { placeholder: "default" })], {
    Set: ({ name, value }) => change({ "set-config": { topic, name, value: value || null } }),
  });
  const remover = form([field("Its name, to be sure", "name")], {
    Delete: ({ name }) => (name === topic ? change({ "delete-topic": topic }, "#topics") : Promise.reject(new Error("That is not its name."))),
  });
  return [forWriters("", setter), await listed({ configs: ["topic", topic] }), forWriters("Delete the topic with its records", remover)];
}

/** @type {Page} */
async function topic(name, tab = "Messages") {
  /** @type {Record<string, Page>} */
  const tabs = { Messages: messages, Partitions: async () => [await listed({ partitions: name })], Settings: settings };
  const links = Object.keys(tabs).map((it) => element("a", { href: address("topic", name, it), ariaCurrent: it === tab ? "page" : null }, it));
  return [title(name), element("nav", {}, ...links), ...(await tabs[tab](name))];
}

/** @type {Page} */
async function group(name) {
  const plan = element("div");
  const resetter = form([field("To", "to", { required: true, placeholder: POSITIONS }), field("Only in topic", "topic", { placeholder: "all" })], {
    Preview: async ({ to, topic }) => {
      const reset = { group: name, to, topic: topic || null };
      plan.replaceChildren(table(await ask({ "plan-reset": reset })), form([], { Reset: () => change({ reset }) }));
    },
  });
  return [title(name), forWriters("Reset its offsets", resetter, plan), await listed({ group: name })];
}

/** @type {Record<string, Page>} */
export const PAGES = {
  overview: async () => [title("This node"), ...(await Promise.all([charts(), listed("brokers", "Brokers")]))],
  broker: async (id) => [title(`Broker ${id}`), await listed({ configs: ["broker", id] })],
  groups: async () => [title("Groups"), await listed("groups")],
  acls: async () => [title("ACLs"), await listed("acls")],
  quotas: async () => [title("Quotas"), await listed("quotas")],
  "log-dirs": async () => [title("Log directories"), await listed("log-dirs")],
  topics,
  topic,
  group,
};
