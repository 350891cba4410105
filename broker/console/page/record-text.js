// Keys, values and headers as text.

/** @typedef {string | {base64: string}} Raw Bytes, as text if they are UTF-8. */

const DUMP_LINE_BYTES = 16;
const INDENT_DEPTH_MAX = 20;
const JSON_TOKEN = /"(?:\\.|[^"\\])*"|\{\}|\[\]|[{}[\],:]|\s+/gs;

/** @param {Raw} raw */
export function toBytes(raw) {
  if (typeof raw === "string") return new TextEncoder().encode(raw);
  return Uint8Array.from(atob(raw.base64), (character) => character.charCodeAt(0));
}

/** @param {Uint8Array} bytes */
export const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

/** Lines of a position, bytes in hexadecimal, and the same bytes in ASCII. @param {Uint8Array} bytes */
export function hexDump(bytes) {
  const lines = [];
  for (let start = 0; start < bytes.length; start += DUMP_LINE_BYTES) {
    const line = bytes.subarray(start, start + DUMP_LINE_BYTES);
    const ascii = String.fromCharCode(...line).replace(/[^ -~]/g, ".");
    lines.push(`${start.toString(16).padStart(4, "0")}  ${hex(line).padEnd(3 * DUMP_LINE_BYTES)} ${ascii}`);
  }
  return lines.join("\n");
}

/** Indents JSON token by token, because parsing and printing it would round large numbers. Other text is unchanged. @param {string} text */
export function indented(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, INDENT_DEPTH_MAX))}`;
  return text.replace(JSON_TOKEN, (token) => {
    switch (token) {
      case "{":
      case "[":
        depth += 1;
        return token + newLine();
      case "}":
      case "]":
        depth -= 1;
        return newLine() + token;
      case ",":
        return token + newLine();
      case ":":
        return ": ";
      default:
        return token.trim();
    }
  });
}
