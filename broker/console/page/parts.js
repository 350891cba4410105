// What all pages are made of. Text enters the page only as text nodes.

/** @typedef {{columns: string[], rows: any[][]}} Table */

const ROWS_AT_ONCE = 100;
const TROUBLES = ["offline", "under_replicated"];

/** The login stays in this page's memory alone. */
export const session = { login: /** @type {Record<string, string> | null} */ (null), mayWrite: false };

/** @param {unknown} call @returns {Promise<any>} */
export async function ask(call) {
  const body = JSON.stringify({ login: session.login, call });
  const response = await fetch("api", { method: "POST", headers: { "content-type": "application/json" }, body });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag @param {object} properties @param {(Node | string)[]} children
 */
export function element(tag, properties = {}, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

/** @param {string} title @param {Node[]} children */
export const card = (title, ...children) => element("section", {}, title && element("h2", {}, title), ...children);
/** @param {string} text */
export const faint = (text) => element("span", { className: "faint" }, text);
/** @param {unknown} error */
export const failure = (error) => element("p", { role: "alert" }, error instanceof Error ? error.message : String(error));
/** @param {string[]} parts */
export const address = (...parts) => `#${parts.map(encodeURIComponent).join("/")}`;
/** @param {number} ms */
export const sleep = (ms) => new Promise((done) => setTimeout(done, ms));
/** @param {number} value */
export const count = (value) => value.toLocaleString("en", { maximumFractionDigits: value < 100 ? 1 : 0 });

/** @param {number} value */
export function bytes(value) {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, value)) / 10));
  return `${count(value / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
}

/** @param {string} label @param {string} name @param {Partial<HTMLInputElement>} properties */
export const field = (label, name, properties = {}) => element("label", {}, label, element("input", { name, ...properties }));

/** Fields with a button for each action; a failure shows below them.
 * @param {Node[]} fields @param {Record<string, (values: Record<string, string>) => Promise<unknown>>} actions */
export function form(fields, actions) {
  const buttons = Object.keys(actions).map((name) => element("button", {}, name));
  const told = failure("");
  const made = element("form", {}, ...fields, ...buttons, told);
  made.onsubmit = async (event) => {
    event.preventDefault();
    const button = buttons.find((it) => it === event.submitter) ?? buttons[0];
    const values = Object.fromEntries([...new FormData(made)].map(([name, value]) => [name, String(value)]));
    [told.textContent, button.disabled] = ["", true];
    await actions[button.textContent ?? ""](values).catch((error) => (told.textContent = error.message));
    button.disabled = false;
  };
  return made;
}

/** @param {string} column @param {any} value */
function cell(column, value) {
  if (["topic", "group", "broker"].includes(column)) return element("td", {}, element("a", { href: address(column, value) }, String(value)));
  if (typeof value !== "number") return element("td", { title: value ?? "" }, String(value ?? "–"));
  return element("td", { className: value && TROUBLES.includes(column) ? "bad" : "" }, column.endsWith("_bytes") ? bytes(value) : count(value));
}

/** Filters and sorts all rows, and draws the first ones. @param {Table} table */
export function table({ columns, rows }) {
  if (!rows.length) return faint("None.");
  let [shown, sortedBy] = [ROWS_AT_ONCE, -1];
  const isNumber = columns.map((_, index) => index > 0 && rows.some((row) => typeof row[index] === "number"));
  /** @param {HTMLElement[]} cells */
  const line = (cells) => {
    cells.forEach((it, index) => it.classList.toggle("number", isNumber[index]));
    return element("tr", {}, ...cells);
  };
  const draw = () => {
    const wanted = rows.filter((row) => row.join(" ").toLowerCase().includes(filter.value.toLowerCase()));
    body.replaceChildren(...wanted.slice(0, shown).map((row) => line(columns.map((name, index) => cell(name, row[index])))));
    [more.hidden, more.textContent] = [wanted.length <= shown, `More of ${count(wanted.length)}`];
  };
  /** @param {number} index */
  const sort = (index) => {
    if (sortedBy === index) rows.reverse();
    else rows.sort((one, other) => Number(one[index] > other[index]) - Number(one[index] < other[index]));
    sortedBy = index;
    draw();
  };
  const body = element("tbody");
  const filter = element("input", { type: "search", placeholder: "Filter", ariaLabel: "Filter", hidden: rows.length < 10, oninput: draw });
  const more = element("button", { onclick: () => { shown *= 2; draw(); } });
  const head = columns.map((name, index) => element("th", {}, element("button", { onclick: () => sort(index) }, name.replaceAll("_", " "))));
  draw();
  return element("div", {}, filter, element("div", { className: "rows" }, element("table", {}, element("thead", {}, line(head)), body)), more);
}
