// Writes a record to a topic.
import { callApi } from "./api.js";
import { timeOfDay } from "./format.js";
import { field, form, numberOrNull } from "./forms.js";
import { box, card, element, link, warning } from "./parts.js";
import { address } from "./route.js";

/** @type {import("./route.js").Page} */
export function writeTab({ path: [topic] }) {
  const confirmation = box("");
  /** @param {Record<string, string>} values @param {string | null} value */
  const write = async ({ key, partition }, value) => {
    confirmation.replaceChildren();
    await callApi({ change: { write: { topic, key: key || null, value, partition: numberOrNull(partition) } } });
    const messages = link(address(["topic", topic]), "Show the newest messages");
    confirmation.append(element("p", { className: "notice good" }, `Written at ${timeOfDay(Date.now())}. `, messages));
  };
  /** @param {Record<string, string>} values */
  const writeTombstone = (values) => {
    if (!values.key || values.value) throw new Error("A tombstone needs a key and no value.");
    return write(values, null);
  };
  const fields = [
    field("Partition", "partition", { type: "number", min: "0", placeholder: "by the key" }),
    field("Key", "key", { placeholder: "null" }),
    element("label", {}, "Value", element("textarea", { name: "value", rows: 8, spellcheck: false })),
  ];
  const caution = warning("The topic's consumers will receive this record. Its key and value are written as UTF-8 text, without a schema.");
  return [card("Write a record", caution, form(fields, { "Write record": (values) => write(values, values.value), "Write tombstone": writeTombstone }, "stacked"), confirmation)];
}
