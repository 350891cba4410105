// The sizes of topics and partitions. They need the Describe operation on the cluster, so a page must do without them.
import { callApi } from "./api.js";
import { capitalized } from "./format.js";
import { note, reasonOf, warning } from "./parts.js";

/** @typedef {import("./table.js").Table} Table */

/**
 * Adds the columns of the sizes to a table of all topics, or of the partitions of one.
 * @param {Table} table @param {string | null} topic @returns {Promise<{table: Table, remarks: Node[]}>}
 */
export async function withSizes(table, topic) {
  try {
    /** @type {Table & {uncounted: string[]}} */
    const sizes = await callApi({ sizes: topic });
    const byName = new Map(sizes.rows.map(([name, ...values]) => [name, values]));
    const columns = [...table.columns, ...sizes.columns.slice(1)];
    const rows = table.rows.map((row) => [...row, ...(byName.get(row[0]) ?? [null, null])]);
    return { table: { columns, rows }, remarks: sizes.uncounted.map((reason) => warning(`Sizes may be too low. ${capitalized(reason)}`)) };
  } catch (error) {
    return { table, remarks: [note(`The sizes are unknown: ${reasonOf(error)}`)] };
  }
}
