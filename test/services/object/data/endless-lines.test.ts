import { constants } from "node:buffer";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { importLines } from "../../../../src/services/object/data/import.ts";

const HEADER = '{"type":"flotilla-objects","format":1,"peers":["p1"],"lastEvent":0}';
const MIB = 1 << 20;

test.each([
  ["line 1: expected the header", "[", '{"id":1},', MIB],
  ["line 2: expected the header", '\n{"users":[', '{"id":1},', MIB],
  ["line 1: expected the header", "", " ", MIB],
  ["line 1: expected the header", "PK", "x", MIB],
  ["line 1: the lines end with CR alone", HEADER, '\r{"id":1}', MIB],
  ["line 2: expected a JSON object", `${HEADER}\n[`, '{"id":1},', MIB],
  ["line 2: it has more than", `${HEADER}\n{"users":[`, '{"id":1},', constants.MAX_STRING_LENGTH],
])("an import refuses an endless line, and leaves nothing: %s (%#)", async (message, start, filler, limit) => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-import-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const chunk = Buffer.alloc(MIB / 4, filler);
  async function* source() {
    yield Buffer.from(start);
    for (let sent = 0; sent <= limit; sent += chunk.length) yield chunk;
    throw new Error("the import has read past its limit");
  }
  const directory = join(folder, "data");
  const options = { peers: undefined, signal: new AbortController().signal, onLine() {} };
  await expect(importLines(source(), directory, options)).rejects.toThrow(message);
  expect(existsSync(directory)).toBe(false);
});
