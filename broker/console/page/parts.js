// The elements that all pages are made of. Text enters a page only as text nodes.
import { capitalized } from "./format.js";

/** @typedef {Node | string} Child An empty string stands for nothing. */
/** @typedef {"good" | "warning" | "bad" | "neutral"} Tone */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {object} properties @param {Child[]} children
 */
export function element(tag, properties = {}, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children.filter((child) => child !== ""));
  return created;
}

/** @param {string} className @param {Child[]} children */
export const box = (className, ...children) => element("div", { className }, ...children);

/** @param {string} text */
export const heading = (text) => element("h1", {}, text);

/** @param {string} title @param {Child[]} children */
export const card = (title, ...children) => element("section", { className: "card" }, title && element("h2", {}, title), ...children);

/** @param {string} text */
export const faint = (text) => element("span", { className: "faint" }, text);

/** @param {Child[]} children */
export const note = (...children) => element("p", { className: "faint" }, ...children);

/** @param {string} href @param {string} text */
export const link = (href, text) => element("a", { href }, text);

/** @param {Tone} tone @param {string} text */
export const badge = (tone, text) => element("span", { className: `badge ${tone}` }, text);

/** @param {unknown} error */
export const reasonOf = (error) => (error instanceof Error ? error.message : String(error));

/** @param {unknown} error */
export const failure = (error) => element("p", { role: "alert", className: "notice bad" }, reasonOf(error));

/** @param {string} text */
export const warning = (text) => element("p", { className: "notice warning" }, text);

/** A warning for each broker that a call had to leave out. @param {{unreachable?: string[]}} result */
export const unreachableBrokers = ({ unreachable = [] }) => unreachable.map((reason) => warning(capitalized(reason)));

/** A figure with its label. @param {string} label @param {string} value @param {Tone} tone */
export const tile = (label, value, tone = "neutral") => box(`tile ${tone}`, element("strong", {}, value), faint(label));

/** @param {string[]} names @param {string} current @param {(name: string) => string} addressOf */
export function tabs(names, current, addressOf) {
  const links = names.map((name) => element("a", { href: addressOf(name), ariaCurrent: name === current ? "page" : null }, name));
  return element("nav", { className: "tabs" }, ...links);
}

/** A placeholder that is replaced by the content, or by the reason why there is none. @param {() => Promise<Child[]>} load */
export function loading(load) {
  const placeholder = box("", note("Loading…"));
  load().then(
    (children) => placeholder.replaceChildren(...children),
    (error) => placeholder.replaceChildren(failure(error)),
  );
  return placeholder;
}
