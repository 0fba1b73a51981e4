import { crc32 } from "../../base/bytes/crc32.ts";

// A JSON object whose field `checksum` covers the other fields. It covers their values and not their text, so a file
// that was saved with other line ends or indentation is still intact.

/** The text of an object, with its checksum. */
export function checkedText(content: object): string {
  return `${JSON.stringify({ ...content, checksum: checksumOf(content) }, undefined, 2)}\n`;
}

/** Whether a parsed text is an object with a matching checksum. */
export function isIntact(parsed: unknown): boolean {
  if (typeof parsed !== "object" || parsed === null) return false;
  const { checksum, ...content } = parsed as { checksum?: unknown };
  return checksum === checksumOf(content);
}

function checksumOf(content: object): string {
  return crc32(JSON.stringify(content)).toString(16).padStart(8, "0");
}
