// The records of a topic: searched, or followed live.
import { ask, bytes, card, count, element, failure, faint, field, form, session, sleep } from "./parts.js";

/** @typedef {string | {base64: string} | null} Part */
/** @typedef {{partition: number, offset: number, time: string, key: Part, value: Part, headers: Part[][], bytes: number}} Message */

const LIVE_MAX = 300;
const LIVE_INTERVAL_MS = 1000;
const SHOWN_BYTES_MAX = 16 * 1024;
const DEPTH_MAX = 20;
export const POSITIONS = "start, end, an offset, -N, or a time as 2026-01-31T12:00:00";

/** @param {Part} part */
function text(part) {
  if (part === null) return "null";
  if (typeof part === "string") return part;
  return `0x${[...atob(part.base64)].map((it) => it.charCodeAt(0).toString(16).padStart(2, "0")).join("")}`;
}

/** Lays JSON out by its tokens: parsing and printing it would round large numbers. @param {string} source */
function indented(source) {
  try {
    JSON.parse(source);
  } catch {
    return source;
  }
  let depth = 0;
  const next = () => `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}`;
  return source.replace(/"(?:\\.|[^"\\])*"|\{\}|\[\]|[{}[\],:]|\s+/gs, (token) => {
    const step = Number(["{", "["].includes(token)) - Number(["}", "]"].includes(token));
    depth += step;
    if (step < 0) return next() + token;
    if (step > 0 || token === ",") return token + next();
    return token === ":" ? ": " : token.trim();
  });
}

/** @param {Message} it */
function row(it) {
  const summary = element("summary", {},
    element("bdi", { className: "faint" }, `${it.time} ${it.partition}:${it.offset}`),
    it.key === null ? "" : element("bdi", { className: "line-0" }, text(it.key).slice(0, 40)),
    element("bdi", {}, text(it.value).slice(0, 200)));
  const made = element("details", {}, summary);
  made.addEventListener("toggle", () => {
    const parts = [["key", it.key], ["value", it.value], ...it.headers.map(([name, value]) => [`header ${text(name).slice(0, 100)}`, value])];
    made.append(...parts.flatMap(([name, part]) => [faint(text(name)), element("pre", {}, indented(text(part)))]));
    if (it.bytes > SHOWN_BYTES_MAX) made.append(faint(`The record has ${bytes(it.bytes)}; of each part ${bytes(SHOWN_BYTES_MAX)} are shown.`));
  }, { once: true });
  return made;
}

/** @param {HTMLElement} place @param {Record<string, unknown>} search */
async function find(place, search) {
  let searched = 0;
  const [state, list] = [element("p", { className: "faint" }), element("div")];
  const step = async () => {
    const page = await ask({ messages: search });
    [search.next, more.hidden] = [page.next, !page.left];
    searched += page.searched;
    list.append(...page.records.map(row));
    state.textContent = `${count(list.children.length)} found among ${count(searched)}, ${count(page.left)} left to search`;
  };
  const more = element("div", {}, form([], { "Go on": step }));
  await step();
  place.replaceChildren(state, list, more);
}

/** Until something else takes its place. @param {HTMLElement} place @param {Record<string, unknown>} search */
async function follow(place, search) {
  let [skipped, isPaused] = [0, false];
  const [state, list] = [faint(""), element("div")];
  const pause = element("button", { onclick: () => { isPaused = !isPaused; pause.textContent = isPaused ? "Go on" : "Pause"; } }, "Pause");
  place.replaceChildren(element("p", {}, pause, " ", state), list);
  for (; list.isConnected; await sleep(LIVE_INTERVAL_MS)) {
    if (isPaused || document.hidden) continue;
    try {
      const page = await ask({ messages: search });
      search.next = page.next;
      skipped += page.left;
      list.prepend(...page.records.map(row).reverse());
      for (const old of [...list.children].slice(LIVE_MAX)) old.remove();
      state.textContent = `Live, newest first${skipped ? `; ${count(skipped)} skipped to keep up` : ""}`;
    } catch (error) {
      state.replaceChildren(failure(error));
    }
  }
}

/** @param {string} topic */
export async function messages(topic) {
  const place = element("div");
  /** @param {Record<string, string>} values */
  const search = ({ text, from, partition }) => ({ topic, text, from, partition: partition ? Number(partition) : null, live: false });
  const finder = form([
    field("Contains", "text"),
    field("From", "from", { value: "start", title: POSITIONS, required: true }),
    field("Partition", "partition", { type: "number", min: "0", placeholder: "all" }),
  ], {
    Search: (values) => find(place, search(values)),
    "Follow live": async (values) => void follow(place, { ...search(values), from: "end", live: true }),
  });
  const written = faint("");
  const writer = form([field("Key", "key"), field("Value", "value")], {
    Write: async ({ key, value }) => {
      await ask({ change: { write: { topic, key: key || null, value } } });
      written.textContent = `Written at ${new Date().toLocaleTimeString()}`;
    },
  });
  await find(place, search({ text: "", from: "start" })).catch((error) => place.append(failure(error)));
  return [session.mayWrite ? card("", writer, written) : "", card("", finder, place)];
}
