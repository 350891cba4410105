// A group's progress in each partition, and the reset of its offsets.
import { callApi, mayWrite } from "./api.js";
import { field, form } from "./forms.js";
import { box, card, heading, note } from "./parts.js";
import { navigate } from "./route.js";
import { plainTable, tableCard } from "./table.js";

/** @param {string} group */
function resetCard(group) {
  const preview = box("");
  /** @param {Record<string, string>} values */
  const showPlan = async ({ to, topic }) => {
    const reset = { group, to, topic: topic || null };
    const apply = async () => {
      await callApi({ change: { reset } });
      navigate();
    };
    preview.replaceChildren(plainTable(await callApi({ "plan-reset": reset })), form([], { Reset: apply }, "dangerous"));
  };
  const fields = [field("To", "to", { required: true }), field("Only in topic", "topic", { placeholder: "all" })];
  const help = note("To start, end, an offset, -N or +N records, or a UTC time such as 2026-01-31T12:00:00. The group must have no members.");
  return card("Reset offsets", help, form(fields, { Preview: showPlan }), preview);
}

/** @type {import("./route.js").Page} */
export function groupPage({ path: [group], filters }) {
  return [heading(group), tableCard({ group }, filters, "The group has no offsets."), mayWrite() ? resetCard(group) : ""];
}
