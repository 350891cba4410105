// A group's state, members and lag, and the reset of its offsets.
import { callApi, mayWrite } from "./api.js";
import { count, plural } from "./format.js";
import { field, form } from "./forms.js";
import { box, card, heading, loading, note, tabs, tile, unreachableBrokers, warning } from "./parts.js";
import { address, navigate } from "./route.js";
import { filteredTable, firstRow, plainTable, withoutFirstColumn } from "./table.js";

/** @typedef {import("./table.js").Table} Table */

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

/** @param {Table} table */
function summary(table) {
  const { state, type, members, coordinator, lag, partitions, uncommitted, unknown, missed } = firstRow(table);
  const tiles = box(
    "tiles",
    tile("State", state),
    tile("Members", count(members)),
    unknown ? tile("Total lag", "unknown", "warning") : tile("Total lag", count(lag ?? 0)),
    tile("Partitions", count(partitions)),
    tile("Type", type),
    tile("Coordinator", `Broker ${coordinator}`),
  );
  return [
    tiles,
    unknown ? warning(`The lag of ${plural(unknown, "partition")} is unknown.`) : "",
    missed ? warning(`The group has missed ${plural(missed, "record")}, deleted before it committed them.`) : "",
    uncommitted && type !== "share" ? note(`The group has committed no offset in ${plural(uncommitted, "partition")}. All records there count as lag.`) : "",
  ];
}

/** @type {import("./route.js").Page} */
export function groupPage({ path: [group, tab = "Partitions"], filters }) {
  const load = async () => {
    /** @type {Table & {summary: Table, members: Table, topics: Table, unreachable: string[]}} */
    const described = await callApi({ group });
    /** @type {Map<string, [Table, string]>} */
    const views = new Map([
      ["Partitions", [described, "The group has no offsets."]],
      ["Members", [withoutFirstColumn(described.members), "The group has no members."]],
      ["Topics", [withoutFirstColumn(described.topics), "The group has no offsets."]],
    ]);
    const view = views.get(tab);
    if (!view) throw new Error("There is no such tab.");
    return [
      ...unreachableBrokers(described),
      ...summary(described.summary),
      tabs([...views.keys()], tab, (name) => address(["group", group, name])),
      card("", filteredTable(view[0], filters, view[1])),
    ];
  };
  return [heading(group), loading(load), mayWrite() ? resetCard(group) : ""];
}
