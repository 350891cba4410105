// The first page: the verdict on the cluster's health, the evidence for it, and the load of the node that serves the console.
import { callApi, NotAuthorized, poll } from "./api.js";
import { capitalized, timeOfDay } from "./format.js";
import { details } from "./health-details.js";
import { nodeLoad } from "./node-load.js";
import { badge, box, element, faint, heading, reasonOf } from "./parts.js";
import { redraw } from "./table.js";

/** @typedef {import("./health-details.js").Report} Report */
/** @typedef {import("./parts.js").Tone} Tone */

const REFRESH_PAUSE_MS = 3000;
/** "Healthy" is withdrawn if no newer report has arrived by then. */
const HEALTHY_FOR_MS = 10_000;
/** A little more than the node allows itself for the wait in its queue and for the check. */
const RESPONSE_TIMEOUT_MS = 45_000;
const NAMED_BROKERS_MAX = 4;
/** @type {Record<string, Tone>} */
const SEVERITY_TONES = { critical: "bad", warning: "warning", notice: "neutral" };

/** @param {Tone} tone @param {string} title @param {string} remark @param {Node[]} children */
function verdict(tone, title, remark, ...children) {
  return element("section", { className: `verdict ${tone}` }, box("verdict-title", heading(title), faint(remark)), ...children);
}

/** @param {string} text */
const paragraph = (text) => element("p", {}, text);

/** Names the cause, because the partitions' problems follow from it. @param {Report} report */
function headline({ is_healthy, problems, brokers }) {
  if (is_healthy) return "The cluster is healthy";
  const down = brokers.filter((broker) => !["serving", "stale"].includes(broker.state)).map((broker) => broker.id);
  const causes = [];
  if (down.length === 1) causes.push(`broker ${down[0]} is down`);
  else if (down.length > NAMED_BROKERS_MAX) causes.push(`${down.length} brokers are down`);
  else if (down.length > 1) causes.push(`brokers ${new Intl.ListFormat("en").format(down.map(String))} are down`);
  if (problems.some((problem) => problem.kind === "no_quorum")) causes.push("no controller leads");
  const fullDisks = problems.filter((problem) => problem.kind === "disk_full").length;
  if (fullDisks) causes.push(fullDisks === 1 ? "a disk is full" : `${fullDisks} disks are full`);
  return capitalized(causes.join(", and ") || "the cluster is not healthy");
}

/** @param {Report} report */
function reportVerdict(report) {
  const isCritical = report.problems.some((problem) => problem.severity === "critical");
  const unhealthyTone = isCritical ? "bad" : "warning";
  const problems = report.problems.map(({ severity, message }) =>
    element("li", {}, badge(SEVERITY_TONES[severity], severity), element("span", {}, capitalized(message))),
  );
  const remark = `Checked at ${timeOfDay(Date.now())} · cluster\u00a0${report.cluster_id}`;
  return verdict(report.is_healthy ? "good" : unhealthyTone, headline(report), remark, element("ul", {}, ...problems));
}

/** @param {unknown} error */
function failureVerdict(error) {
  const remark = `Tried at ${timeOfDay(Date.now())}`;
  const reason = paragraph(capitalized(reasonOf(error).replace(/^not authorized: /, "")));
  if (error instanceof NotAuthorized) return verdict("neutral", "Not authorized to see the cluster's health", remark, reason);
  return verdict("warning", "The cluster's health is unknown", `${remark}; retrying`, reason);
}

const pendingVerdict = () => verdict("neutral", "Checking the cluster…", "This takes several seconds if a node does not respond");

/** @type {import("./route.js").Page} */
export function healthPage({ left }) {
  const health = box("", pendingVerdict());
  let showsHealthy = false;
  let expiry = 0;

  /** @param {(Node | string)[]} children */
  function show(children, isHealthy = false) {
    redraw(health, children);
    showsHealthy = isHealthy;
    clearTimeout(expiry);
    expiry = setTimeout(withdrawHealthy, HEALTHY_FOR_MS);
  }

  function withdrawHealthy() {
    if (showsHealthy) show([pendingVerdict()]);
  }

  async function refresh() {
    /** @type {Report | {not_authorized: string}} */
    const report = await callApi("health", AbortSignal.any([left, AbortSignal.timeout(RESPONSE_TIMEOUT_MS)]));
    if ("not_authorized" in report) throw new NotAuthorized(report.not_authorized);
    show([reportVerdict(report), ...details(report)], report.is_healthy);
  }

  poll(left, REFRESH_PAUSE_MS, refresh, (error) => show([failureVerdict(error)]));
  // A hidden tab does not refresh, and its timers may stop.
  document.addEventListener("visibilitychange", withdrawHealthy, { signal: left });
  return [health, nodeLoad(left)];
}
