import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { parseHistory } from "../../../../src/tools/testing/history-lines.ts";

const LINES = [
  '{"client":1,"op":"put","key":"k","value":"é","call":100,"return":250,"outcome":"ok"}',
  '{"client":2,"op":"get","key":"k","output":"é","call":300,"return":400,"outcome":"ok"}',
  "",
];
const HISTORY = [
  { client: 1, input: { op: "put", key: "k", value: "é" }, call: 100, return: 250, outcome: "ok" },
  { client: 2, input: { op: "get", key: "k" }, output: "é", call: 300, return: 400, outcome: "ok" },
];
const TEXT = LINES.join("\n");

function utf16(text: string, order: "le" | "be"): Buffer {
  const bytes = Buffer.from(text, "utf16le");
  return order === "le" ? bytes : bytes.swap16();
}

describe("a history is the same", () => {
  test.each<[string, string | Uint8Array]>([
    ["in UTF-8", Buffer.from(TEXT)],
    ["with a byte order mark", Buffer.from(`\ufeff${TEXT}`)],
    ["as a text with a byte order mark", `\ufeff${TEXT}`],
    ["in UTF-16", utf16(`\ufeff${TEXT}`, "le")],
    ["in UTF-16 with the larger byte first", utf16(`\ufeff${TEXT}`, "be")],
    ["with the ends of lines of Windows", Buffer.from(LINES.join("\r\n"))],
    ["with those of old Macs", Buffer.from(LINES.join("\r"))],
    ["compressed", gzipSync(TEXT)],
    ["compressed, in UTF-16", gzipSync(utf16(`\ufeff${TEXT}`, "le"))],
  ])("%s", (_, input) => {
    expect(parseHistory(input)).toEqual(HISTORY);
  });
});

describe("refuses", () => {
  const OLD = Buffer.from(TEXT.replace("é", "e"), "latin1");
  test.each<[string, Uint8Array, RegExp]>([
    ["an older code page, with its line", OLD, /^line 2: invalid UTF-8: save it as UTF-8/],
    ["UTF-16 without a mark", utf16(TEXT.replaceAll("é", "e"), "le"), /UTF-16 without a byte order mark: save it/],
    ["the same with the larger byte first", utf16("{}", "be"), /UTF-16 without a byte order mark: save it/],
    ["UTF-32", Buffer.from("\xff\xfe\0\0{\0\0\0", "latin1"), /^UTF-32, .*: save it as UTF-8/],
    ["half a character of UTF-16", utf16(`\ufeff${TEXT}`, "le").subarray(0, 101), /^invalid UTF-16LE/],
    ["a truncated compressed file", gzipSync(TEXT).subarray(0, 60), /^corrupt gzip data: unexpected end/],
    ["a spreadsheet", Buffer.from("PK\x03\x04\x14\0\xb5", "latin1"), /unpack it if it is compressed/],
    ["Jepsen's binary file", Buffer.from("JEPSEN\0\0\0\x01"), /check history.edn/],
    ["a table", Buffer.from("client,op,key\n1,put,k\n"), /^line 1: expected JSON, .*, got 'client,op,key'$/],
  ])("%s", (_, input, message) => {
    expect(() => parseHistory(input)).toThrow(
      expect.objectContaining({ code: "ERR_INVALID_HISTORY", message: expect.stringMatching(message) }),
    );
  });
});
