// Writes a record to a topic.
import { callApi } from "./api.js";
import { timeOfDay } from "./format.js";
import { field, form } from "./forms.js";
import { box, card, element, link, warning } from "./parts.js";
import { address } from "./route.js";

/** @type {import("./route.js").Page} */
export function writeTab({ path: [topic] }) {
  const confirmation = box("");
  /** @param {Record<string, string>} values */
  const write = async ({ key, value }) => {
    confirmation.replaceChildren();
    await callApi({ change: { write: { topic, key: key || null, value } } });
    const messages = link(address(["topic", topic]), "Show the newest messages");
    confirmation.append(element("p", { className: "notice good" }, `Written at ${timeOfDay(Date.now())}. `, messages));
  };
  const fields = [
    field("Key", "key", { placeholder: "null" }),
    element("label", {}, "Value", element("textarea", { name: "value", rows: 8, spellcheck: false })),
  ];
  const caution = warning("The topic's consumers will receive this record. Its key and value are written as UTF-8 text, without a schema.");
  return [card("Write a record", caution, form(fields, { "Write record": write }, "stacked"), confirmation)];
}
