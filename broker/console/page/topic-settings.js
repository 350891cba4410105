// A topic's settings, and the deletion of its records or of itself.
import { callApi, mayWrite } from "./api.js";
import { field, form, numberOrNull } from "./forms.js";
import { box, card, note } from "./parts.js";
import { address, navigate } from "./route.js";
import { plainTable, tableCard } from "./table.js";

/** @param {string} topic */
function changeCard(topic) {
  /** @param {Record<string, string>} values */
  const set = async ({ name, value }) => {
    await callApi({ change: { "set-config": { topic, name, value: value || null } } });
    navigate();
  };
  const fields = [field("Setting", "name", { required: true }), field("Value", "value", { placeholder: "default" })];
  return card("Change a setting", note("A size or a time may have a unit, as in 10GiB or 7d."), form(fields, { Set: set }));
}

/** @param {string} topic */
function deleteRecordsCard(topic) {
  const preview = box("");
  /** @param {Record<string, string>} values */
  const showPlan = async ({ before, partition }) => {
    preview.replaceChildren();
    const plan = await callApi({ "plan-record-deletion": { topic, before, partition: numberOrNull(partition) } });
    // Only the records of the preview are deleted, although `end` or an age may mean more by now.
    const apply = async () => {
      const changedRows = plan.rows.filter((/** @type {unknown[]} */ [, , start, newStart]) => newStart !== start);
      const newStarts = changedRows.map((/** @type {unknown[]} */ [, index, , newStart]) => [index, newStart]);
      await callApi({ change: { "delete-records": { topic, new_starts: newStarts } } });
      navigate(address(["topic", topic, "Partitions"]));
    };
    preview.replaceChildren(plainTable(plan), form([], { "Delete records": apply }, "dangerous"));
  };
  const fields = [field("Before", "before", { required: true }), field("Only in partition", "partition", { type: "number", min: "0", placeholder: "all" })];
  const help = note("Before end, an offset, the last N offsets (-N), an age such as -7d, or a UTC time such as 2026-01-31T12:00:00. They cannot be recovered.");
  return card("Delete the oldest records", help, form(fields, { Preview: showPlan }), preview);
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
  return mayWrite() ? [changeCard(topic), settings, deleteRecordsCard(topic), deleteCard(topic)] : [settings];
}
