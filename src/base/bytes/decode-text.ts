import { isUtf8 } from "node:buffer";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

const ADVICE = "save it as UTF-8, or unpack it if it is compressed";

/**
 * The text of a user's file: in the encoding that its byte order mark names, or else in UTF-8. The mark is dropped.
 * @throws Error, whose message describes the file, if the bytes are not such a text.
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = getBOMEncoding(bytes) ?? "utf-8";
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    const where = encoding === "utf-8" ? `line ${firstInvalidLine(bytes)}: ` : "";
    throw new Error(`${where}invalid ${encoding.toUpperCase()}: ${ADVICE}`, { cause });
  }
  // These encodings of ASCII decode without an error, and a parser would only complain of an invisible character.
  if (text.slice(0, 2).includes("\0")) throw new Error(`UTF-32, or UTF-16 without a byte order mark: ${ADVICE}`);
  return text;
}

function firstInvalidLine(bytes: Uint8Array): number {
  const lines = Buffer.from(bytes).toString("latin1").split("\n");
  return lines.findIndex((line) => !isUtf8(Buffer.from(line, "latin1"))) + 1;
}
