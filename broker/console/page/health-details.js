// The evidence in a health report: counts, nodes, unhealthy partitions and reassignments.
import { bytes, count, percent, plural } from "./format.js";
import { badge, box, card, faint, link, note, tile, warning } from "./parts.js";
import { address } from "./route.js";
import { plainTable } from "./table.js";

/** @typedef {import("./parts.js").Tone} Tone */
/** @typedef {{partitions: number, offline: number, under_min_isr: number, under_replicated: number, moving: number}} Counts */
/** @typedef {{directory: string, total_bytes: number, free_bytes: number}} Disk */
/**
 * @typedef {object} Broker
 * @property {number} id
 * @property {string} state
 * @property {string | null} address
 * @property {string | null} rack
 * @property {number} leads
 * @property {number} replicas
 * @property {Disk | null} disk That of its fullest log directory.
 * @property {boolean} has_full_disk
 * @property {string | null} version
 * @property {string | null} io_driver
 * @property {boolean | null} is_in_maintenance
 */
/**
 * @typedef {object} Report The report of `millrace cluster status`. Long lists are cut, and `totals` has their lengths.
 * @property {string} cluster_id
 * @property {boolean} is_healthy
 * @property {boolean} is_stale
 * @property {{kind: string, severity: string, message: string}[]} problems
 * @property {Counts} counts
 * @property {Broker[]} brokers
 * @property {{id: number, state: string, lag: number | null, silent_ms: number | null}[]} controllers
 * @property {{name: string, counts: Counts, partitions: {index: number}[]}[]} topics
 * @property {{topic: string, index: number, adding: number[], removing: number[], bytes_left: number | null}[]} moves
 * @property {{resource_type: string, resource: string, config: string, value: string}[]} throttles
 * @property {{topics: number, throttles: number, bytes_left: number | null}} totals
 */

/** The states of brokers and controllers. Any other is bad. @type {Record<string, Tone>} */
const STATE_TONES = { serving: "good", leader: "good", follower: "good", stale: "warning", stopping: "warning", lagging: "warning" };

/** @param {string} state */
const stateBadge = (state) => badge(STATE_TONES[state] ?? "bad", state);
/** @param {{state: string}} node */
const isWell = ({ state }) => STATE_TONES[state] === "good";
/** @param {Report} report */
const votersOf = (report) => report.controllers.filter((controller) => controller.state !== "observer");
/** @param {{address: string | null, rack: string | null}} broker */
const addressOf = ({ address, rack }) => (rack ? `${address}, rack ${rack}` : address);
/** Rounded up, as by `cluster status`. @param {Disk} disk */
const usedPart = ({ total_bytes, free_bytes }) => 1 - Math.floor((100 * free_bytes) / total_bytes) / 100;
/** @param {Broker} broker */
const diskUse = ({ disk }) => disk && `${percent(usedPart(disk))} used, ${bytes(disk.free_bytes)} free`;
/** @param {number} shown @param {number} total */
const remainder = (shown, total) => (total > shown ? note(`And ${count(total - shown)} more.`) : "");

/** @param {Report} report */
function tiles(report) {
  const { brokers, counts } = report;
  const voters = votersOf(report);
  /** @param {string} label @param {{state: string}[]} nodes */
  const nodesTile = (label, nodes) => tile(label, `${nodes.filter(isWell).length} of ${nodes.length}`, nodes.every(isWell) ? "neutral" : "bad");
  /** @param {string} label @param {number} value @param {Tone} tone */
  const problemTile = (label, value, tone) => tile(label, count(value), value ? tone : "neutral");
  return box(
    "tiles",
    nodesTile("Brokers serving", brokers),
    voters.length ? nodesTile("Controllers in sync", voters) : tile("Controllers", "no leader", "bad"),
    tile("Partitions", count(counts.partitions)),
    problemTile("Offline", counts.offline, "bad"),
    problemTile("Under min ISR", counts.under_min_isr, "bad"),
    problemTile("Under-replicated", counts.under_replicated, "warning"),
  );
}

/** @param {Broker} broker */
function brokerBadges({ state, has_full_disk, is_in_maintenance }) {
  const badges = box("", stateBadge(state));
  if (has_full_disk) badges.append(" ", badge("bad", "disk full"));
  if (is_in_maintenance) badges.append(" ", badge("neutral", "maintenance"));
  return badges;
}

/** @param {Report} report */
function brokersCard({ brokers }) {
  const worstFirst = [...brokers].sort((one, other) => Number(isWell(one)) - Number(isWell(other)));
  const rows = worstFirst.map((broker) => {
    const { id, leads, replicas, version, io_driver } = broker;
    return [id, brokerBadges(broker), leads, replicas, diskUse(broker), version, io_driver, addressOf(broker)];
  });
  const columns = ["broker", "state", "leaders", "replicas", "disk", "version", "I/O driver", "address"];
  return card("Brokers", plainTable({ columns, rows }));
}

/** @param {Report} report */
function controllersCard(report) {
  const rows = votersOf(report).map(({ id, state, lag, silent_ms }) => {
    const lastFetch = silent_ms === null || state === "leader" ? null : `${count(silent_ms / 1000)} s ago`;
    return [id, stateBadge(state), lastFetch, lag];
  });
  if (!rows.length) return card("Controllers", note("Only a leader can describe the quorum. Start a majority of the controllers."));
  return card("Controllers", plainTable({ columns: ["node", "state", "last_fetch", "lag"], rows }));
}

/** @param {Report} report */
function partitionsCard({ topics, totals }) {
  if (!topics.length) return "";
  const rows = topics.map(({ name, counts, partitions }) => {
    const hasMore = Math.max(counts.offline + counts.under_min_isr, counts.under_replicated) > partitions.length;
    const worst = partitions.map((partition) => partition.index).join(", ") + (hasMore ? ", …" : "");
    return [link(address(["topic", name, "Partitions"]), name), counts.offline, counts.under_min_isr, counts.under_replicated, faint(worst)];
  });
  const columns = ["topic", "offline", "under_min_isr", "under_replicated", "partition_ids"];
  return card("Unhealthy partitions", plainTable({ columns, rows }), remainder(rows.length, totals.topics));
}

/** @param {Report} report */
function movesCard({ moves, counts, totals, is_stale }) {
  if (!moves.length) return is_stale ? "" : card("Moves in progress", note("No partition is being reassigned."));
  const rows = moves.map((move) => [move.topic, move.index, move.adding, move.removing, move.bytes_left]);
  const columns = ["topic", "partition", "to_brokers", "from_brokers", "left_to_copy_bytes"];
  const summary = plural(counts.moving, "partition") + (totals.bytes_left === null ? "" : `, ${bytes(totals.bytes_left)} left to copy`);
  return card("Moves in progress", note(summary), plainTable({ columns, rows }), remainder(rows.length, counts.moving));
}

/** @param {Report} report */
function throttlesCard({ throttles, totals }) {
  if (!throttles.length) return "";
  const rows = throttles.map(({ resource_type, resource, config, value }) => {
    const shown = config.endsWith(".rate") ? `${bytes(Number(value))}/s` : value;
    return [`${resource_type} ${resource}`, config, shown];
  });
  return card("Replication throttles", plainTable({ columns: ["on", "setting", "value"], rows }), remainder(rows.length, totals.throttles));
}

/** @param {Report} report */
export function details(report) {
  return [
    tiles(report),
    report.is_stale ? warning("The brokers were probed just now. The leaders and ISRs are the last known ones, and may be out of date.") : "",
    brokersCard(report),
    controllersCard(report),
    partitionsCard(report),
    movesCard(report),
    throttlesCard(report),
  ];
}
