import { expect, test, vi } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { segmentFile } from "../../../src/cluster/archive/format.ts";
import { notingTakeover } from "../../../src/cluster/archive/takeover-note.ts";
import type { ModelProcess } from "./fixtures/model-store.ts";
import { World } from "./fixtures/world.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

const LATEST = Number.POSITIVE_INFINITY;

/** A writer that sends one segment after the other, and an earlier time that it has archived. */
async function busyWriter() {
  const world = new World(1, { minLogBytes: Number.POSITIVE_INFINITY });
  const run = await world.started(world.newDirectory());
  const load = { isOn: true };
  const serve = async () => {
    do world.write(run);
    while ((await world.archived(run)) && load.isOn);
  };
  world.watch(serve());
  await world.pass(200);
  const earlier = world.now;
  await world.pass(200);
  return { world, run, load, earlier };
}

/** A process whose answers take four times as long, so that the writer wins every race. */
function farProcess(world: World): ModelProcess {
  const process = world.newProcess();
  const { after } = process.clock;
  Object.assign(process.clock, { after: (ms: number, task: () => void) => after(4 * ms + 100, task) });
  return process;
}

function hasGap(world: World): boolean {
  const names = world.store.names("log");
  return Number(names.at(-1)) > names.length;
}

/** Kills a takeover when it has set its first barrier, and lets the writer become idle before that. */
async function interruptedTakeover() {
  const { world, run, load } = await busyWriter();
  const process = farProcess(world);
  void world.takeOver(LATEST, process);
  await world.until("a barrier", () => hasGap(world));
  [process.isAlive, load.isOn] = [false, false];
  await world.pass(1_000);
  expect(hasGap(world)).toBe(true);
  return { world, run };
}

test.each(["the latest state", "an earlier time"])("a takeover of %s stops a writer that is faster", async (goal) => {
  const { world, run, earlier } = await busyWriter();
  const taking = world.takeOver(goal === "an earlier time" ? earlier : LATEST, farProcess(world));
  const directory = await world.finish("the takeover", taking);
  expect(world.reached).toContain("a takeover sets a barrier");
  await world.until("a conflict", () => run.conflict !== undefined);
  expect(run.conflict?.message).toContain("has taken the archive");
  expect(await world.restore()).toBe(directory.tip);
  const successor = await world.started(directory);
  world.write(successor);
  expect(await world.finish("archived", world.archived(successor))).toBe(true);
  expect(await world.restore()).toBe(directory.tip);
  expect(hasGap(world)).toBe(false);
});

test("the free numbers before a barrier are no damage, and the next takeover goes beyond it", async () => {
  const { world, run } = await interruptedTakeover();
  expect(await world.restore()).toBe(run.cluster.directory.tip);
  expect(await world.inspect()).toMatchObject({ problems: [] });
  const directory = await world.finish("the takeover", world.takeOver(LATEST));
  expect([directory.tip, hasGap(world)]).toEqual([run.cluster.directory.tip, false]);
});

test("a segment that is lost before a barrier is damage", async () => {
  const { world } = await interruptedTakeover();
  const lost = segmentFile(world.store.names("log").length - 2);
  world.store.files.delete(lost);
  const refusal = await world.restore();
  expect(refusal instanceof RaftError && refusal.message).toContain(`${lost} is missing`);
});

test("a start that loses to a later takeover is not told to repeat itself", async () => {
  const { world } = await busyWriter();
  const loser = await world.finish("a takeover", world.takeOver(LATEST));
  await world.finish("a takeover", world.takeOver(LATEST));
  const { conflict } = await world.started(loser);
  const message = await notingTakeover((onTakeover) => {
    onTakeover("archive", true);
    return Promise.reject(conflict);
  }).catch((error: Error) => error.message);
  expect(message).toMatch(/Use that cluster.*just before the other one did$/);
  expect(message).not.toContain("Repeat");
});

test("a copy's refusal begins with the advice for a copy", async () => {
  const { world } = await busyWriter();
  const { conflict } = await world.started(world.newDirectory());
  expect(conflict?.message.split(". ")[1]).toContain("is a copy, open it with readOnly: true");
});
