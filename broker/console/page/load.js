// The page of what limits each broker, and of the partitions and clients that cause its load.
import { NotAuthorized, callApi, poll } from "./api.js";
import { bytes, capitalized, count, percent } from "./format.js";
import { busyMeter } from "./node-load.js";
import { badge, box, card, element, failure, heading, note, unreachableBrokers, warning } from "./parts.js";
import { plainTable, redraw } from "./table.js";

/** @typedef {{requests: number, batches: number, bytes_in: number, bytes_out: number}} Traffic */
/** @typedef {{kind: string, description: string, advice: string}} Limit */
/** @typedef {{topic: string, partition: number, shard: number, is_leader: boolean, per_second: Traffic}} Partition */
/** @typedef {{client_id: string, user: string, per_second: Traffic}} Client */
/** @typedef {{directory: string, bytes_per_second: number, writes_per_second: number, short_of_bandwidth: number, short_of_operations: number}} Disk */
/** @typedef {{seconds: number, shards: {busy: number, cpu: number}[], partitions: Partition[], clients: Client[], disks: Disk[]}} Load */
/** @typedef {{broker: number, limits: Limit[], load: Load}} Broker */

/** A broker takes a sample this often. */
const REFRESH_PAUSE_MS = 5000;
const BUSIEST = 10;
const RATE_COLUMNS = ["in/s_bytes", "out/s_bytes", "batches/s", "batch_size_bytes"];
/** @type {Record<string, string>} */
const KINDS = { cpu_quota: "CPU quota", disk_iops: "Disk IOPS" };

/** @param {Traffic} traffic */
const rates = ({ bytes_in, bytes_out, batches }) => [bytes_in, bytes_out, batches, batches ? bytes_in / batches : null];

/** @param {Limit} limit */
const kindOf = ({ kind }) => KINDS[kind] ?? capitalized(kind.replaceAll("_", " "));

/** @param {Broker} broker */
function limitNotices({ broker, limits }) {
  return limits.map((limit) => {
    const title = element("strong", {}, `Broker ${broker}: ${kindOf(limit)}`);
    return box("notice warning", title, box("", limit.description), element("em", {}, limit.advice));
  });
}

/** @param {Load} load */
function resources({ shards, disks }) {
  const shardRows = shards.map(({ busy, cpu }, index) => [index, busyMeter(busy), percent(cpu)]);
  const diskRows = disks.map((disk) => [
    disk.directory,
    `${bytes(disk.bytes_per_second)}/s`,
    count(disk.writes_per_second),
    percent(Math.min(1, disk.short_of_bandwidth + disk.short_of_operations)),
  ]);
  return card(
    "Shards and disks",
    plainTable({ columns: ["shard", "busy", "CPU"], rows: shardRows }),
    plainTable({ columns: ["directory", "written", "writes/s", "saturated"], rows: diskRows }),
  );
}

/** @param {string} title @param {string[]} columns @param {unknown[][]} rows */
function busiest(title, columns, rows) {
  return card(title, rows.length ? plainTable({ columns: [...columns, ...RATE_COLUMNS], rows: rows.slice(0, BUSIEST) }) : note("No traffic."));
}

/** @param {Broker} broker */
function brokerSection({ broker, limits, load }) {
  const state = limits.length ? badge("warning", limits.map(kindOf).join(", ")) : badge("good", "no limit");
  if (!load.seconds) return box("node-load", element("h2", {}, `Broker ${broker}`), note("It has not measured its load yet."));
  const partitions = load.partitions.map((it) => [it.topic, it.partition, it.shard, it.is_leader ? "leader" : "follower", ...rates(it.per_second)]);
  const clients = load.clients.map((it) => [it.client_id, it.user, it.per_second.requests, ...rates(it.per_second)]);
  return box(
    "node-load",
    element("h2", {}, `Broker ${broker} `, state),
    busiest("Busiest partitions", ["topic", "partition", "shard", "role"], partitions),
    busiest("Busiest clients", ["client", "user", "requests/s"], clients),
    resources(load),
  );
}

/** @type {import("./route.js").Page} */
export function loadPage({ left }) {
  const content = box("", note("Loading…"));
  const refresh = async () => {
    const report = await callApi("load", left);
    if (report.not_authorized) throw new NotAuthorized("The load needs Describe on the cluster.");
    /** @type {Broker[]} */
    const brokers = report.brokers;
    const failures = report.failures.map((/** @type {string} */ reason) => warning(capitalized(reason)));
    redraw(content, [...unreachableBrokers(report), ...failures, ...brokers.flatMap(limitNotices), ...brokers.map(brokerSection)]);
  };
  poll(left, REFRESH_PAUSE_MS, refresh, (error) => content.replaceChildren(failure(error)));
  return [heading("Load in the last 10 seconds"), content];
}
