// One record in the list of messages: a row, which opens to show the whole record.
import { download } from "./api.js";
import { bytes } from "./format.js";
import { badge, box, element, failure, faint, link, note } from "./parts.js";
import { hex, hexDump, indented, toBytes } from "./record-text.js";
import { address } from "./route.js";

/** @typedef {import("./record-text.js").Raw} Raw */
/**
 * @typedef {object} Decoded A key or a value in the chosen decoding. It has either `text` or `error`.
 * @property {number} bytes Its size in the record.
 * @property {string} [text]
 * @property {string} [format]
 * @property {number | null} [schemaId]
 * @property {boolean} truncated
 * @property {string | null} [note] Why the text is incomplete, or does not satisfy its schema.
 * @property {string} [error]
 */
/**
 * @typedef {object} Message
 * @property {string} topic
 * @property {number} partition
 * @property {number} offset
 * @property {string} time
 * @property {Raw | null} key
 * @property {Raw | null} value
 * @property {[Raw, Raw | null][]} headers
 * @property {boolean} headersTruncated
 * @property {{key: Decoded | null, value: Decoded | null}} decoded
 * @property {number} bytes
 * @property {"aborted" | "unstable"} [transaction] Only if the record is not committed.
 */
/** @typedef {"key" | "value"} Part */

const PREVIEW_CHARACTERS = 300;
const PREVIEW_BYTES = 64;
const TRANSACTION_NOTES = { aborted: "Its transaction was aborted.", unstable: "Its transaction is open, or follows an open one." };

export const recordHeader = () => box("record-row record-header", ...["Time (UTC)", "Partition", "Offset", "Key", "Value"].map(faint));

/** @param {Message} message @param {Part} part */
function preview(message, part) {
  const decoded = message.decoded[part];
  const cell = element("bdi", { className: part });
  if (decoded === null) cell.append(faint("null"));
  else if (decoded.text === undefined) cell.append(hex(toBytes(message[part] ?? "").subarray(0, PREVIEW_BYTES)));
  else if (decoded.format === "hex") cell.append(faint("0x"), decoded.text.slice(0, PREVIEW_CHARACTERS));
  else cell.append(decoded.text.slice(0, PREVIEW_CHARACTERS) || faint("empty"));
  return cell;
}

/** @param {Message} message @param {Part} part */
function reason(message, part) {
  const decoded = message.decoded[part];
  if (decoded?.error) return element("bdi", { className: "reason" }, `Cannot decode the ${part}: ${decoded.error}`);
  return decoded?.note ? element("bdi", { className: "reason" }, `Note on the ${part}, ${decoded.note}`) : "";
}

/** @param {Message} message @param {string} label @param {string} part @param {string} ending */
function downloadButton({ topic, partition, offset }, label, part, ending) {
  const button = element("button", {}, label);
  button.onclick = async () => {
    const panel = button.closest(".record-body");
    panel?.querySelector("[role=alert]")?.remove();
    button.disabled = true;
    try {
      await download({ download: { topic, partition, offset, part } }, `${topic}-${partition}-${offset}${ending}`);
    } catch (error) {
      panel?.append(failure(error));
    }
    button.disabled = false;
  };
  return button;
}

/** @param {Message} message @param {Part} part @param {string} title */
function partPanel(message, part, title) {
  const decoded = message.decoded[part];
  if (decoded === null) return [box("part-title", element("h3", {}, title), faint("null"))];
  const hasSchema = typeof decoded.schemaId === "number";
  const format = hasSchema ? `${decoded.format}, schema ${decoded.schemaId}` : decoded.format;
  const titleRow = box(
    "part-title",
    element("h3", {}, title),
    format ? badge("neutral", format) : badge("bad", "not decoded"),
    faint(bytes(decoded.bytes)),
    box(
      "buttons",
      hasSchema ? downloadButton(message, `Download ${part} as JSON`, `decoded-${part}`, `-${part}.json`) : "",
      downloadButton(message, `Download ${part}`, part, `-${part}.bin`),
    ),
  );
  const body =
    decoded.text === undefined
      ? element("pre", { className: "dump" }, hexDump(toBytes(message[part] ?? "")))
      : element("pre", {}, indented(decoded.text));
  return [titleRow, body, decoded.truncated ? note(`Only the beginning is shown. The download has the whole ${part}.`) : ""];
}

/** @param {Message} message */
function headersPanel({ headers, headersTruncated }) {
  if (!headers.length) return [];
  /** @param {Raw | null} raw */
  const shown = (raw) => {
    if (raw === null) return faint("null");
    return typeof raw === "string" ? raw : hex(toBytes(raw));
  };
  const entries = headers.flatMap(([name, value]) => [element("dt", {}, shown(name)), element("dd", {}, shown(value))]);
  return [
    box("part-title", element("h3", {}, "Headers")),
    element("dl", {}, ...entries),
    headersTruncated ? note("Only the beginning is shown. The download of the record has all headers.") : "",
  ];
}

/** @param {Message} message @param {Record<string, string>} filters */
function recordBody(message, { key, value, records }) {
  const position = { partition: String(message.partition), from: String(message.offset) };
  const permalink = link(address(["topic", message.topic, "Messages"], { ...position, key, value, records }), "Link to this record");
  return box(
    "record-body",
    ...partPanel(message, "key", "Key"),
    ...partPanel(message, "value", "Value"),
    ...headersPanel(message),
    box("part-title", permalink, box("buttons", downloadButton(message, "Download record", "record", ".json"))),
  );
}

/** @param {Message} message @param {Record<string, string>} filters Those of the page. */
export function recordRow(message, filters) {
  const summary = element(
    "summary",
    { className: "record-row" },
    element("time", {}, message.time.replace("T", " ").replace("Z", "")),
    element("span", { className: "partition" }, String(message.partition)),
    element("span", { className: "offset" }, String(message.offset)),
    preview(message, "key"),
    preview(message, "value"),
    message.transaction ? element("span", { className: "reason" }, TRANSACTION_NOTES[message.transaction]) : "",
    reason(message, "key"),
    reason(message, "value"),
  );
  const row = element("details", { className: "record" }, summary);
  row.addEventListener("toggle", () => row.append(recordBody(message, filters)), { once: true });
  return row;
}
