// Throughput and latency of this node over the last hour.
import { ask, bytes, card, count, element, failure, faint, sleep } from "./parts.js";

const SVG = "http://www.w3.org/2000/svg";
const INTERVAL_MS = 5000;

/** Draws itself again for as long as it is on the page. */
export async function charts() {
  const made = element("div", { className: "charts" }, ...(await drawn()));
  (async () => {
    for (await sleep(INTERVAL_MS); made.isConnected; await sleep(INTERVAL_MS)) {
      if (!document.hidden) made.replaceChildren(...(await drawn().catch((error) => [failure(error)])));
    }
  })();
  return made;
}

async function drawn() {
  const samples = await ask("history");
  if (samples.length < 2) return [card("", faint("The first samples of this node take a few seconds."))];
  return [
    chart("Bytes a second", samples, { in: "bytesIn", out: "bytesOut" }, bytes),
    chart("Records a second", samples, { in: "records" }, count),
    chart("Produce latency", samples, { median: "p50", p99: "p99" }, (it) => `${count(it)} ms`),
    chart("Busiest shard", samples, { CPU: "busy" }, (it) => `${count(it * 100)} %`),
  ];
}

/** @param {string} title @param {Record<string, number>[]} samples @param {Record<string, string>} lines @param {(it: number) => string} unit */
function chart(title, samples, lines, unit) {
  const top = Math.max(...samples.flatMap((it) => Object.values(lines).map((name) => it[name]))) || 1;
  const [first, last] = [samples[0], samples[samples.length - 1]];
  const picture = document.createElementNS(SVG, "svg");
  picture.setAttribute("viewBox", `0 0 ${samples.length - 1} 100`);
  picture.setAttribute("preserveAspectRatio", "none");
  const legend = Object.entries(lines).map(([label, name], index) => {
    const line = picture.appendChild(document.createElementNS(SVG, "polyline"));
    line.setAttribute("points", samples.map((it, x) => `${x},${100 - (100 * it[name]) / top}`).join(" "));
    line.classList.add(`line-${index}`);
    return element("b", { className: `line-${index}` }, `${label} ${unit(last[name])}`);
  });
  const times = [first, last].map((it) => faint(new Date(it.time).toLocaleTimeString()));
  return card(title, element("div", { className: "ends" }, faint(unit(top)), ...legend), picture, element("div", { className: "ends" }, ...times));
}
