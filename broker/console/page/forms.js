// Forms and their fields.
import { element, failure } from "./parts.js";

/** @typedef {Record<string, string>} Values */

/** @param {string} label @param {string} name @param {Partial<HTMLInputElement>} properties */
export const field = (label, name, properties = {}) => element("label", {}, label, element("input", { name, ...properties }));

/** @param {string} label @param {string} name @param {Record<string, string>} options The text of each value. @param {string} [selected] */
export function choice(label, name, options, selected) {
  const entries = Object.entries(options).map(([value, text]) => element("option", { value, selected: value === selected }, text));
  return element("label", {}, label, element("select", { name }, ...entries));
}

/** @param {string} text */
export const numberOrNull = (text) => (text ? Number(text) : null);

/**
 * Fields, and a button for each action. The first action is the default. A failure is shown below the buttons.
 * @param {Node[]} fields @param {Record<string, (values: Values) => unknown>} actions @param {string} className
 */
export function form(fields, actions, className = "") {
  const buttons = Object.keys(actions).map((label, index) => element("button", { className: index === 0 ? "primary" : "" }, label));
  const outcome = element("output");
  const created = element("form", { className }, ...fields, element("div", { className: "buttons" }, ...buttons), outcome);
  created.onsubmit = async (event) => {
    event.preventDefault();
    const button = buttons.find((candidate) => candidate === event.submitter) ?? buttons[0];
    const values = Object.fromEntries([...new FormData(created)].map(([name, value]) => [name, String(value)]));
    outcome.replaceChildren();
    button.disabled = true;
    try {
      await actions[button.textContent ?? ""](values);
    } catch (error) {
      outcome.replaceChildren(failure(error));
    }
    button.disabled = false;
  };
  return created;
}
