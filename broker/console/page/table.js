// Tables. Those that can be filtered and sorted keep that state in the address.
import { callApi } from "./api.js";
import { bytes, capitalized, count } from "./format.js";
import { badge, box, card, element, faint, link, loading, note, unreachableBrokers, warning } from "./parts.js";
import { address, rememberFilters } from "./route.js";

/** @typedef {{columns: string[], rows: any[][]}} Table A cell is a JSON value, or a node that is shown as it is. */

const ROWS_AT_FIRST = 100;
/** A shorter table has no filter field. */
const FILTERED_ROWS_MIN = 10;
/** The values of these columns have pages of the same name. */
const LINKED = ["topic", "group", "broker"];
/** Numbers that name something, and so are neither grouped nor aligned right. */
const IDS = ["broker", "node", "partition", "leader", "shard"];
/** Counts that should be 0. @type {Record<string, import("./parts.js").Tone>} */
const PROBLEMS = { offline: "bad", under_min_isr: "bad", under_replicated: "warning" };
/** @type {Record<string, string>} */
const TITLES = { under_replicated: "Under-replicated", under_min_isr: "Under min ISR", in_sync: "ISR", replicated_bytes: "With replicas" };

/** @param {string} column */
const titleOf = (column) => TITLES[column] ?? capitalized(column.replace(/_bytes$/, "").replaceAll("_", " "));

/** @param {string} column @param {any} value @returns {Node | string} */
function content(column, value) {
  if (value instanceof Node) return value;
  if (value === null || value === undefined) return faint("–");
  if (LINKED.includes(column)) return link(address([column, value]), String(value));
  if (Array.isArray(value)) return value.length ? value.join(", ") : faint("–");
  if (typeof value !== "number" || IDS.includes(column)) return String(value);
  if (column in PROBLEMS) return value ? badge(PROBLEMS[column], count(value)) : faint("0");
  return column.endsWith("_bytes") ? bytes(value) : count(value);
}

/** The cells of the first row, by column. @param {Table} table @returns {Record<string, any>} */
export const firstRow = ({ columns, rows }) => Object.fromEntries(columns.map((column, index) => [column, rows[0][index]]));

/** @param {Table} table @returns {Table} */
export const withoutFirstColumn = ({ columns, rows }) => ({ columns: columns.slice(1), rows: rows.map((row) => row.slice(1)) });

/** The class of each column's cells. @param {Table} table */
function alignments({ columns, rows }) {
  const isQuantity = (/** @type {number} */ index) => !IDS.includes(columns[index]) && rows.some((row) => typeof row[index] === "number");
  return columns.map((_, index) => (isQuantity(index) ? "number" : ""));
}

/** @param {Table} table @param {string[]} classes */
function bodyRows({ columns, rows }, classes) {
  return rows.map((row) => {
    const cells = columns.map((column, index) => {
      const title = typeof row[index] === "string" ? row[index] : "";
      return element("td", { className: classes[index], title }, content(column, row[index]));
    });
    return element("tr", {}, ...cells);
  });
}

/** @param {HTMLElement[]} headers @param {HTMLElement} body */
const frame = (headers, body) => box("scrolls", element("table", {}, element("thead", {}, element("tr", {}, ...headers)), body));

/** All rows, in the given order. @param {Table} table */
export function plainTable(table) {
  const classes = alignments(table);
  const headers = table.columns.map((column, index) => element("th", { className: classes[index] }, titleOf(column)));
  return frame(headers, element("tbody", {}, ...bodyRows(table, classes)));
}

/** Replaces the content of a part that refreshes itself, and keeps its tables scrolled. @param {Element} part @param {(Node | string)[]} children */
export function redraw(part, children) {
  const positions = [...part.querySelectorAll(".scrolls")].map((table) => table.scrollLeft);
  part.replaceChildren(...children);
  part.querySelectorAll(".scrolls").forEach((table, index) => table.scrollTo({ left: positions[index] ?? 0 }));
}

/** What a cell is filtered and sorted by. @param {any} value */
const plainValue = (value) => (value instanceof Node ? value.textContent : value);

/** Cells without a value come first. @param {any} one @param {any} other */
function compare(one, other) {
  if (one === null || other === null) return Number(other === null) - Number(one === null);
  return typeof one === "number" ? one - other : String(one).localeCompare(String(other), "en", { numeric: true });
}

/** @param {Table} table @param {string} filter @param {string} sort A column, with a minus sign for descending order. */
function selectRows({ columns, rows }, filter, sort) {
  const wanted = filter.toLowerCase();
  const selected = rows.filter((row) => row.map(plainValue).join(" ").toLowerCase().includes(wanted));
  const index = columns.indexOf(sort.replace(/^-/, ""));
  const direction = sort.startsWith("-") ? -1 : 1;
  if (index >= 0) selected.sort((one, other) => direction * compare(plainValue(one[index]), plainValue(other[index])));
  return selected;
}

/**
 * Filters and sorts all rows, and draws the first ones. A page can have one such table. The event `cellschange` makes it draw again.
 * @param {Table} table @param {Record<string, string>} filters @param {string} whenEmpty
 */
export function filteredTable(table, filters, whenEmpty) {
  if (!table.rows.length) return note(whenEmpty);
  const classes = alignments(table);
  let sort = filters.sort ?? "";
  let shownRows = ROWS_AT_FIRST;

  const body = element("tbody");
  const more = element("button");
  const noMatch = note("No row matches the filter.");
  const filter = element("input", { type: "search", placeholder: "Filter", ariaLabel: "Filter", value: filters.filter ?? "" });
  filter.hidden = table.rows.length < FILTERED_ROWS_MIN && !filter.value;
  const headers = table.columns.map((column, index) => {
    const onclick = () => {
      sort = sort === column ? `-${column}` : column;
      apply();
    };
    return element("th", { className: classes[index] }, element("button", { onclick }, titleOf(column)));
  });

  function draw() {
    const rows = selectRows(table, filter.value, sort);
    body.replaceChildren(...bodyRows({ columns: table.columns, rows: rows.slice(0, shownRows) }, classes));
    table.columns.forEach((column, index) => {
      headers[index].ariaSort = { [column]: "ascending", [`-${column}`]: "descending" }[sort] ?? null;
    });
    noMatch.hidden = rows.length > 0;
    more.hidden = rows.length <= shownRows;
    more.textContent = `More of ${count(rows.length)}`;
  }

  function apply() {
    rememberFilters({ filter: filter.value, sort });
    draw();
  }

  filter.oninput = apply;
  more.onclick = () => {
    shownRows *= 2;
    draw();
  };
  draw();
  const created = box("filtered", filter, frame(headers, body), noMatch, more);
  created.addEventListener("cellschange", draw);
  return created;
}

/** A card with the table that a call returns. @param {unknown} call @param {Record<string, string>} filters */
export function tableCard(call, filters, whenEmpty = "None.") {
  const load = async () => {
    const table = await callApi(call);
    return [...unreachableBrokers(table), table.warning ? warning(capitalized(table.warning)) : "", filteredTable(table, filters, whenEmpty)];
  };
  return card("", loading(load));
}
