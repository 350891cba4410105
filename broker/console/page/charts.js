// Line charts of samples over time.
import { timeOfDay } from "./format.js";
import { box, card, element, faint } from "./parts.js";

const SVG = "http://www.w3.org/2000/svg";
const HEIGHT = 100;

/**
 * @param {string} title
 * @param {Record<string, number>[]} samples Oldest first, each with its `time`.
 * @param {Record<string, string>} series For each label, the field of the samples that it shows.
 * @param {(value: number) => string} format
 */
export function chart(title, samples, series, format) {
  const highest = Math.max(...samples.flatMap((sample) => Object.values(series).map((name) => sample[name]))) || 1;
  const newest = samples[samples.length - 1];
  const picture = document.createElementNS(SVG, "svg");
  picture.setAttribute("viewBox", `0 0 ${samples.length - 1} ${HEIGHT}`);
  picture.setAttribute("preserveAspectRatio", "none");
  const legend = Object.entries(series).map(([label, name], index) => {
    const className = `series-${index}`;
    const points = samples.map((sample, x) => `${x},${HEIGHT * (1 - sample[name] / highest)}`);
    const line = picture.appendChild(document.createElementNS(SVG, "polyline"));
    line.setAttribute("points", points.join(" "));
    line.classList.add(className);
    return element("b", { className }, `${label} ${format(newest[name])}`);
  });
  const times = box("axis", faint(timeOfDay(samples[0].time)), faint(timeOfDay(newest.time)));
  return card(title, box("axis", faint(format(highest)), ...legend), picture, times);
}
