import { Readable } from "node:stream";
import { crc32 } from "node:zlib";
import { expect, it, onTestFinished } from "vitest";
import { EntryKind, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import { BackupEncoder, type BackupHeader, INITIAL_STATE } from "../../../src/storage/backup/backup-format.ts";
import { openBackup } from "../../../src/storage/backup/read-backup.ts";
import { restoreStore } from "../../../src/storage/backup/restore-store.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

// Backups whose checksums are right, as they are if a faulty program has written them.

type Block = readonly [kind: "state" | "log", data: Uint8Array];

const HEADER: BackupHeader = {
  flotilla: "1.2.3",
  time: "2026-12-18T12:00:00.000Z",
  cluster: "c0",
  peers: ["a"],
  currentTerm: 1,
  state: { index: 5, term: 1, time: 0, version: 0, bytes: 4 },
  lastIndex: 7,
};

const state = (text: string): Block => ["state", Buffer.from(text)];

function entry(firstIndex: number): Block {
  const packed = packEntries(EntryKind.command, [Buffer.from("x")]);
  return ["log", stampBatch(packed, { firstIndex, term: 1, time: 0 }).bytes];
}

async function* encode(header: BackupHeader, blocks: readonly Block[]): AsyncGenerator<Uint8Array> {
  const encoder = new BackupEncoder();
  yield* encoder.begin(header);
  for (const [kind, data] of blocks) yield* [...encoder.content(kind, data)].flat();
  yield* encoder.end();
}

async function restore(blocks: readonly Block[], header = HEADER): Promise<void> {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  await restoreStore(await openBackup(encode(header, blocks)), { ...OPTIONS, path });
}

const corrupt = (text: string) => ({ code: "ERR_STORAGE_CORRUPT", message: expect.stringContaining(text) });

it("a backup whose blocks agree with its header is restored", () =>
  expect(restore([state("ab"), state("cd"), entry(6), entry(7)])).resolves.toBeUndefined());

it.each<[string, Block[], string]>([
  ["skips an entry", [state("abcd"), entry(7)], "has entry 7 where 6 should be"],
  ["repeats an entry", [state("abcd"), entry(6), entry(6), entry(7)], "has entry 6 where 7 should be"],
  ["lacks its last entry", [state("abcd"), entry(6)], "ends with entry 6, but its header says 7"],
  ["ends within a batch", [state("abcd"), entry(6), ["log", entry(7)[1].subarray(0, -1)]], "ends with entry 6"],
  ["lacks a part of its state", [state("ab"), entry(6), entry(7)], "has 2 bytes of state, but its header says 4"],
  ["has state after entries", [state("ab"), entry(6), entry(7), state("cd")], "after the log has begun"],
  ["has zeros for a batch", [state("abcd"), ["log", new Uint8Array(100)]], "a batch of 0 bytes"],
])("a backup that %s is refused", (_, blocks, text) => expect(restore(blocks)).rejects.toMatchObject(corrupt(text)));

it("a backup of hosts that lacks entry 1 is refused", () =>
  expect(restore([], { ...HEADER, state: INITIAL_STATE, lastIndex: 0 })).rejects.toMatchObject(
    corrupt("neither a state nor entry 1"),
  ));

it.each([
  ["the state", 2],
  ["the end marker", 4],
])("a backup that begins with %s is refused", async (_, kind) => {
  const bytes = Buffer.concat([Buffer.from("flotilla\x01\0\0\0"), Buffer.alloc(12)]);
  bytes.writeUInt32LE(kind, 16);
  bytes.writeUInt32LE(crc32(bytes.subarray(16), crc32(bytes.subarray(0, 12))), 12);
  await expect(openBackup(Readable.from([bytes]))).rejects.toMatchObject(corrupt("does not begin with a header"));
});
