// A topic's settings, and its deletion.
import { callApi, mayWrite } from "./api.js";
import { field, form } from "./forms.js";
import { card, note } from "./parts.js";
import { address, navigate } from "./route.js";
import { tableCard } from "./table.js";

/** @param {string} topic */
function changeCard(topic) {
  /** @param {Record<string, string>} values */
  const set = async ({ name, value }) => {
    await callApi({ change: { "set-config": { topic, name, value: value || null } } });
    navigate();
  };
  const fields = [field("Setting", "name", { required: true }), field("Value", "value", { placeholder: "default" })];
  return card("Change a setting", form(fields, { Set: set }));
}

/** @param {string} topic */
function deleteCard(topic) {
  /** @param {Record<string, string>} values */
  const remove = async ({ name }) => {
    if (name !== topic) throw new Error("That is not the name of this topic.");
    await callApi({ change: { "delete-topic": topic } });
    navigate(address(["topics"]));
  };
  const confirmation = form([field("Type its name to confirm", "name")], { Delete: remove }, "dangerous");
  return card("Delete the topic", note("Its records cannot be recovered."), confirmation);
}

/** @type {import("./route.js").Page} */
export function settingsTab({ path: [topic], filters }) {
  const settings = tableCard({ configs: ["topic", topic] }, filters);
  return mayWrite() ? [changeCard(topic), settings, deleteCard(topic)] : [settings];
}
