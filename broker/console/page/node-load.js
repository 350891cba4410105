// The load of the node that serves the console: for each shard now, and in total over the last hour.
import { callApi, poll } from "./api.js";
import { chart } from "./charts.js";
import { bytes, count, percent } from "./format.js";
import { box, card, element, failure, faint, note } from "./parts.js";
import { plainTable, redraw } from "./table.js";

/** @typedef {{busy: number | null, leaders: number, replicas: number, connections: number}} Shard */

/** The node takes a sample this often. */
const REFRESH_PAUSE_MS = 5000;
/** The meter changes its color at these fractions. */
const METER_LEVELS = { optimum: 0, low: 0.7, high: 0.9 };

/** @param {number | null} busy */
export const busyMeter = (busy) => (busy === null ? null : box("cpu", element("meter", { ...METER_LEVELS, value: busy }), percent(busy)));

/** @param {Shard[]} shards */
function shardsCard(shards) {
  const rows = shards.map(({ busy, leaders, replicas, connections }, index) => [index, busyMeter(busy), leaders, replicas, connections]);
  return card("Shards", plainTable({ columns: ["shard", "busy", "leaders", "replicas", "connections"], rows }));
}

/** @param {Record<string, number>[]} samples */
function charts(samples) {
  if (samples.length < 2) return note("The charts appear after the first samples, in a few seconds.");
  return box(
    "charts",
    chart("Bytes per second", samples, { in: "bytesIn", out: "bytesOut" }, bytes),
    chart("Records per second", samples, { in: "records" }, count),
    chart("Produce latency", samples, { median: "p50", p99: "p99" }, (ms) => `${count(ms)} ms`),
    chart("Busiest shard", samples, { busy: "busy" }, percent),
  );
}

/** @param {AbortSignal} left */
export function nodeLoad(left) {
  const title = element("h2");
  const content = box("");
  const refresh = async () => {
    const { node, shards } = await callApi("shards", left);
    const samples = await callApi("history", left);
    title.replaceChildren(`Load of node ${node} `, faint("which serves this console"));
    redraw(content, [shardsCard(shards), charts(samples)]);
  };
  poll(left, REFRESH_PAUSE_MS, refresh, (error) => content.replaceChildren(failure(error)));
  return box("node-load", title, content);
}
