// The records of a topic: searched page by page, or followed live.
import { callApi, poll, session } from "./api.js";
import { count, plural } from "./format.js";
import { choice, field, form, numberOrNull } from "./forms.js";
import { badge, box, card, element, failure, faint, unreachableBrokers, warning } from "./parts.js";
import { recordHeader, recordRow } from "./record.js";
import { address, navigate } from "./route.js";

/** @typedef {import("./route.js").Route} Route */
/**
 * @typedef {object} ResultPage
 * @property {import("./record.js").Message[]} records
 * @property {number} searched
 * @property {number} left The offsets that remain to be searched.
 * @property {Record<string, number>} next
 * @property {Record<string, number>} [ends]
 * @property {number[]} offline
 * @property {Record<string, number>} openTransactions The offset from which each of these partitions is withheld.
 * @property {string[]} unreachable
 * @property {boolean} [unordered]
 * @property {boolean} undecoded
 */

const LIVE_RECORDS_MAX = 300;
const LIVE_PAUSE_MS = 1000;
/** A call searches for about a second. One click makes further calls until it has this many records, or has made `CALLS_MAX`. */
const RECORDS_ENOUGH = 25;
const CALLS_MAX = 5;
const POSITIONS = "start, end, an offset, -N records, an age such as -15m, or a UTC time such as 2026-01-31T12:00:00";

/** The arguments of the call `messages`. @param {Route} route */
function searchOf({ path: [topic], filters }) {
  const order = filters.order || "newest";
  return {
    topic,
    order,
    partition: numberOrNull(filters.partition),
    from: filters.from || (order === "newest" ? "end" : "start"),
    text: filters.text ?? "",
    keyDecoding: filters.key || "auto",
    valueDecoding: filters.value || "auto",
    uncommitted: filters.records === "all",
    live: false,
  };
}

/** @param {Route} route */
function searchForm({ path: [topic], filters }) {
  const decodings = Object.fromEntries((session.about?.decodings ?? []).map((name) => [name === "auto" ? "" : name, name]));
  const fields = [
    field("Contains", "text", { type: "search", value: filters.text ?? "", placeholder: "key, value or header" }),
    field("Partition", "partition", { type: "number", min: "0", value: filters.partition ?? "", placeholder: "all" }),
    field("From", "from", { value: filters.from ?? "", placeholder: "offset or UTC time", title: POSITIONS }),
    choice("Order", "order", { "": "newest first", oldest: "oldest first" }, filters.order),
    choice("Records", "records", { "": "committed", all: "all" }, filters.records),
    choice("Key as", "key", decodings, filters.key),
    choice("Value as", "value", decodings, filters.value),
  ];
  /** @param {Record<string, string>} values */
  const search = (values) => navigate(address(["topic", topic, "Messages"], values));
  /** @param {Record<string, string>} values */
  const follow = (values) => search({ ...values, from: "", order: "", live: "true" });
  const created = form(fields, { Search: search, "Follow live": follow }, "search");
  created.role = "search";
  for (const select of created.querySelectorAll("select")) {
    const staysLive = filters.live && select.name !== "order";
    select.onchange = () => created.requestSubmit(created.querySelectorAll("button")[staysLive ? 1 : 0]);
  }
  return created;
}

/** @param {ResultPage} page */
function warningsOf({ offline, openTransactions, unreachable, unordered, undecoded }) {
  const withheld = Object.entries(openTransactions).map(([partition, offset]) => `partition ${partition} from offset ${offset}`);
  return [
    withheld.length
      ? warning(`An open transaction withholds the records of ${withheld.slice(0, 20).join(", ")}. To see them, choose all records.`)
      : "",
    offline.length ? warning(`The records of ${plural(offline.length, "offline partition")} are missing: ${offline.slice(0, 20).join(", ")}.`) : "",
    ...unreachableBrokers({ unreachable }),
    unordered ? warning("Not every partition could be read in time, so the order across partitions is not exact.") : "",
    undecoded ? warning("Some records could not be decoded, so only their bytes were searched.") : "",
  ];
}

/** @param {string} text @param {number} shown @param {number} searched @param {number} left */
function progressText(text, shown, searched, left) {
  if (text) return `${count(shown)} found among ${plural(searched, "record")}${left ? `; up to ${count(left)} not searched yet` : ""}`;
  if (left) return `${plural(shown, "record")}, and up to ${count(left)} more`;
  return shown ? plural(shown, "record") : "No records.";
}

/** @param {Route} route */
function searchResults(route) {
  const search = searchOf(route);
  const status = element("p", { role: "status", className: "faint" }, "Loading…");
  const warnings = box("");
  const errors = box("");
  const list = box("records");
  const more = element("button", { hidden: true, onclick: loadMore }, search.order === "newest" ? "Older records" : "Newer records");
  let searched = 0;
  /** @type {ResultPage | undefined} */
  let lastPage;

  async function loadPage() {
    /** @type {ResultPage} */
    const page = await callApi({ messages: { ...search, next: lastPage?.next } }, route.left);
    page.undecoded ||= lastPage?.undecoded ?? false;
    page.unordered ||= lastPage?.unordered;
    lastPage = page;
    searched += page.searched;
    list.append(...page.records.map((message) => recordRow(message, route.filters)));
    warnings.replaceChildren(...warningsOf(page));
    status.textContent = progressText(search.text, list.children.length, searched, page.left);
    more.hidden = page.left === 0;
  }

  async function loadMore() {
    const enough = list.children.length + RECORDS_ENOUGH;
    more.disabled = true;
    errors.replaceChildren();
    try {
      for (let calls = 0; calls < CALLS_MAX && list.children.length < enough && lastPage?.left !== 0; calls += 1) await loadPage();
    } catch (error) {
      if (!lastPage) status.textContent = "";
      errors.append(failure(error));
    }
    more.disabled = false;
  }

  loadMore();
  return [warnings, status, recordHeader(), list, errors, more];
}

/** Starts with the newest page, and adds later records on top. @param {Route} route */
function liveResults(route) {
  const search = { ...searchOf(route), order: "newest", from: "end" };
  const status = element("span", { role: "status" });
  const notices = box("");
  const list = box("records");
  const pause = element("button", { onclick: togglePause }, "Pause");
  let isPaused = false;
  let skipped = 0;
  /** @type {Record<string, number> | undefined} */
  let next;

  function showStatus() {
    const state = isPaused ? badge("neutral", "Paused") : badge("good", "Live");
    status.replaceChildren(state, " ", faint(skipped ? `${plural(skipped, "record")} skipped to keep up` : "New records appear on top"));
  }

  function togglePause() {
    isPaused = !isPaused;
    pause.textContent = isPaused ? "Resume" : "Pause";
    showStatus();
  }

  async function loadNewRecords() {
    if (isPaused) return;
    /** @type {ResultPage} */
    const page = await callApi({ messages: next ? { ...search, order: "oldest", live: true, next } : search }, route.left);
    if (next) {
      skipped += page.left;
      page.records.reverse().sort((one, other) => other.time.localeCompare(one.time));
    }
    next = page.ends ?? page.next;
    list.prepend(...page.records.map((message) => recordRow(message, route.filters)));
    for (const old of [...list.children].slice(LIVE_RECORDS_MAX)) old.remove();
    notices.replaceChildren(...warningsOf(page));
    showStatus();
  }

  poll(route.left, LIVE_PAUSE_MS, loadNewRecords, (error) => {
    status.replaceChildren(badge("bad", "Interrupted"));
    notices.replaceChildren(failure(error));
  });
  return [notices, box("live", status, pause), recordHeader(), list];
}

/** @type {import("./route.js").Page} */
export function messagesTab(route) {
  const results = route.filters.live ? liveResults(route) : searchResults(route);
  return [card("", searchForm(route)), card("", ...results)];
}
