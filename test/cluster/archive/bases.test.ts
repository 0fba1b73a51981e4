import { expect, test, vi } from "vitest";
import { BaseUpload, readBase } from "../../../src/cluster/archive/base.ts";
import { listBases } from "../../../src/cluster/archive/catalog.ts";
import { ArchiveFiles, all } from "../../../src/cluster/archive/files.ts";
import { baseFile, type Manifest, pieceFile, segmentFile, takeoverFile } from "../../../src/cluster/archive/format.ts";
import { enforceRetention } from "../../../src/cluster/archive/writing/retention.ts";
import { World } from "./fixtures/world.ts";

const FACTS = { header: {} as Manifest["header"], lastTerm: 1, position: 0 };

function emptyArchive() {
  const { store, time, now } = new World(1);
  const bucket = store.bucket();
  const files = new ArchiveFiles(bucket, { attempts: 1, clock: time.clock() });
  async function addBase(after: number, time: number): Promise<void> {
    const upload = new BaseUpload(files, after);
    await upload.finish(FACTS);
    const name = baseFile({ after, time, id: upload.id });
    await files.mark(name);
    store.createdAt.set(name, Math.min(time, now));
  }
  return { store, bucket, files, now, addBase };
}

/** Uploads five pieces, which is one more than are in flight at once. */
async function uploadLarge(upload: BaseUpload) {
  const chunks = Array.from({ length: 9 }, (_, at) => Buffer.alloc(1 << 20, at));
  for (const data of chunks) await upload.add({ kind: "state", data });
  return { chunks, manifest: await upload.finish(FACTS) };
}

test("a large state is uploaded in pieces, and read in its order", async () => {
  const { files } = emptyArchive();
  const upload = new BaseUpload(files, 0);
  const { chunks, manifest } = await uploadLarge(upload);
  expect(manifest).toMatchObject({ pieces: 5, bytes: 9 << 20 });
  const parts = await all(readBase(files, upload.id, manifest));
  expect(parts.map((part, at) => part.kind === "state" && chunks[at]?.equals(part.data))).toEqual(Array(9).fill(true));
});

test.each([1, 5])("a base gets no manifest if the upload of piece %i fails", async (piece) => {
  const { store, bucket, files } = emptyArchive();
  const upload = new BaseUpload(files, 0);
  const { create } = bucket;
  vi.spyOn(bucket, "create").mockImplementation((name, bytes) =>
    name === pieceFile(upload.id, piece) ? Promise.reject(new Error("no answer")) : create(name, bytes),
  );
  await expect(uploadLarge(upload).then(() => {})).rejects.toThrow("no answer");
  expect(store.files.has(pieceFile(upload.id, 0))).toBe(false);
});

test("retention deletes a long log in several requests, up to the base that it keeps", async () => {
  const { store, bucket, files, now, addBase } = emptyArchive();
  for (let number = 1; number <= 1_003; number++) store.files.set(segmentFile(number), new Uint8Array());
  await addBase(1_002, now);
  const deleted = vi.spyOn(Object.assign(bucket, { deletesInBulk: true }), "delete");
  await enforceRetention(files, 0, 0);
  expect(deleted.mock.calls.map(([names]) => names.length)).toEqual([1_000, 1]);
  expect(store.names("log").map(Number)).toEqual([1_002, 1_003]);
});

test("retention passes a base from the future, but none that is retained", async () => {
  const { files, now, addBase } = emptyArchive();
  for (const [at, ageMs] of [900, -900, 800, 10, 700].entries()) await addBase(at + 1, now - ageMs);
  await enforceRetention(files, 100, 0);
  expect((await listBases(files)).map(({ after }) => after)).toEqual([3, 4, 5]);
});

test.each([
  ["the writer's", 5_000, 0],
  ["the store's", 0, 5_000],
])("retention deletes nothing early because %s clock is ahead", async (_, writerMs, storeMs) => {
  const { store, bucket, files, now, addBase } = emptyArchive();
  for (const [at, ageMs] of [900, 800, 10].entries()) await addBase(at + 1, now - ageMs);
  const ofTakeover = pieceFile(new BaseUpload(files, 0, now + 1_000).id, 1);
  store.files.set(ofTakeover, new Uint8Array());
  vi.spyOn(files.clock, "wall").mockReturnValue(now + writerMs);
  vi.spyOn(bucket, "now").mockResolvedValue(now + storeMs);
  await enforceRetention(files, 100, 0);
  expect((await listBases(files)).map(({ after }) => after)).toEqual([2, 3]);
  expect(store.files.has(ofTakeover)).toBe(true);
});

test("retention does not take a new base for old because the writer's clock was behind", async () => {
  const { store, files, now, addBase } = emptyArchive();
  for (const [at, ageMs] of [900, 800, 5_000].entries()) await addBase(at + 1, now - ageMs);
  store.createdAt.set(`bases/${store.names("bases").at(-1)}`, now - 10);
  await enforceRetention(files, 100, 0);
  expect((await listBases(files)).map(({ after }) => after)).toEqual([2, 3]);
});

test("retention deletes segments before it has read all takeovers of earlier runs", async () => {
  const { store, bucket, files, now, addBase } = emptyArchive();
  for (let number = 1; number <= 200; number++) {
    await files.mark(takeoverFile(number));
    await files.create(segmentFile(number), { kind: number < 200 ? "takeover" : "log" });
  }
  await addBase(201, now);
  let reads = 0;
  const { get } = bucket;
  vi.spyOn(bucket, "get").mockImplementation((name) =>
    ++reads > 50 ? Promise.reject(new Error("killed")) : get(name),
  );
  await expect(enforceRetention(files, 0, 0)).rejects.toThrow("killed");
  expect(store.names("log")).toHaveLength(199);
});
