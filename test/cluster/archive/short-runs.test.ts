import { expect, test, vi } from "vitest";
import { BaseUpload } from "../../../src/cluster/archive/base.ts";
import { ArchiveFiles } from "../../../src/cluster/archive/files.ts";
import { type LogSegment, pieceFile, pieceIn } from "../../../src/cluster/archive/format.ts";
import { abandonedPieces, writerUpload } from "../../../src/cluster/archive/writing/unfinished-bases.ts";
import { World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

const uploadsIn = ({ store }: World) => new Set(store.names("data").map((name) => pieceIn(name)?.id)).size;

test("runs that stop at once still complete bases, and delete old files", async () => {
  const world = new World(1, { retainMs: 10_000 });
  const directory = world.newDirectory();
  for (let runs = 0; runs < 30; runs++) {
    const run = await world.started(directory);
    world.write(run);
    await world.finish("a stop", world.stop(run));
    await world.pass(4_000);
  }
  expect(world.store.names("log").length).toBeLessThan(15);
  expect(uploadsIn(world)).toBeLessThanOrEqual(3);
  expect(await world.restore()).toBe(directory.tip);
});

test.each(["first", "next"])("runs that are killed in the upload of the %s base leave two at most", async (which) => {
  const world = new World(1, { retainMs: 10_000 });
  const directory = world.newDirectory();
  if (which === "next") await world.finish("a stop", world.stop(await world.started(directory)));
  const complete = uploadsIn(world);
  for (let runs = 0; runs < 6; runs++) {
    await world.pass(20_000);
    const { process } = world.start(directory);
    process.killedBy = "data/";
    await world.until("the kill", () => !process.isAlive);
  }
  expect(uploadsIn(world)).toBe(complete + 2);
  expect(world.warnings).toContainEqual(expect.stringContaining("were interrupted"));
  await world.finish("a stop", world.stop(await world.started(directory)));
  expect(await world.restore()).toBe(directory.tip);
});

test("no upload counts as abandoned that may be in progress, or that a restore may need", async () => {
  const world = new World(1);
  const files = new ArchiveFiles(world.store.bucket(), { attempts: 1, clock: world.time.clock() });
  async function add({ id }: BaseUpload, piece = 1): Promise<string> {
    await files.mark(pieceFile(id, piece));
    await world.pass(1);
    return id;
  }
  const after = (number: number, cluster: string) => writerUpload(files, { number } as LogSegment, cluster);
  const abandoned = [await add(after(4, "other")), await add(after(5, "own"))];
  const [start, own, listed] = [await add(after(1, "own")), await add(after(5, "own")), await add(after(2, "own"))];
  await files.mark(`bases/000000000002-1-${listed}`);
  await add(after(3, "own"), 0);
  await add(new BaseUpload(files, 3, world.now + 1_000));
  for (const upload of [after(5, "other"), after(5, "own"), after(6, "own")]) await add(upload);
  const head = { number: 5, start: { id: start } } as LogSegment;
  expect(await abandonedPieces(files, head, "own", (id) => id === own)).toEqual(
    abandoned.map((id) => pieceFile(id, 1)),
  );
});
