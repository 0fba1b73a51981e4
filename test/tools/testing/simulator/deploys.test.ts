import { expect, test } from "vitest";
import { reportVersions } from "../../../../src/cluster/deploy/stored-versions.ts";
import { commandBytes, type Entry, setCommandSecret } from "../../../../src/machine/clock/command-clock.ts";
import { withCode } from "../../../../src/machine/release/code-hash.ts";
import { secretOfSeed } from "../../../../src/machine/release/secret.ts";
import type { AnyStateMachine, ApplyContext, StateReader, StateWriter } from "../../../../src/machine/state-machine.ts";
import { Replay } from "../../../../src/tools/testing/simulator/checks/replay.ts";
import { stopCleanly } from "../../../../src/tools/testing/simulator/clean-stop.ts";
import type { PlannedKill } from "../../../../src/tools/testing/simulator/deploy/plan.ts";
import { drawPlan, type Plan } from "../../../../src/tools/testing/simulator/plan.ts";
import { runPlan } from "../../../../src/tools/testing/simulator/run.ts";
import { World } from "../../../../src/tools/testing/simulator/world.ts";

const SEEDS = [1, 2, 3, 4, 5, 6];

/** What a command adds. It depends on the secret, which the replay after a deploy must know. */
function amount(): number {
  return 1 + (commandBytes(1)?.[0] ?? 1_000);
}

class Sum {
  readonly version: number = 1;
  total = 0;
  apply(_: unknown, _context: ApplyContext): unknown {
    this.total += amount();
    return this.total;
  }
  query() {
    return this.total;
  }
  snapshot() {
    return [Buffer.from(JSON.stringify(this.total))];
  }
  restore(chunks: Iterable<Uint8Array>) {
    this.total = JSON.parse(Buffer.concat([...chunks]).toString());
  }
}

class StrictSum extends Sum {
  override readonly version: number = 2;
}

class DoubledSum extends StrictSum {
  readonly appliesSince = 1;
  override apply(_: unknown, { version }: ApplyContext) {
    this.total += version * amount();
    return { total: this.total };
  }
}

class StoredSum {
  readonly durable = true as const;
  readonly version: number = 1;
  apply(_: unknown, _context: ApplyContext, state: StateWriter) {
    state.put("total", Number(state.get("total") ?? 0) + amount());
  }
  query(_: unknown, state: StateReader) {
    return state.get("total");
  }
}

class RenamedSum extends StoredSum {
  override readonly version = 2;
  readonly appliesSince = 1;
  override apply(command: unknown, context: ApplyContext, state: StateWriter) {
    if (context.version === 1) super.apply(command, context, state);
    else state.put("sum", Number(state.get("sum")) + amount());
  }
  override query(_: unknown, state: StateReader) {
    return state.get("sum");
  }
  migrate(_from: number, state: StateWriter) {
    state.put("sum", state.get("total") ?? 0);
    state.delete("total");
  }
}

function releaseOf(Machine: new () => AnyStateMachine, code = `${Machine.name}-options`) {
  return { createMachine: () => withCode(new Machine(), code) };
}

/** A world in which the first release has committed commands. */
function runningWorld(seed: number, first: ReturnType<typeof releaseOf>, more: Partial<Plan> = {}): World {
  setCommandSecret(secretOfSeed(seed));
  const plan = { ...drawPlan(seed, { peers: 3, forMs: 4_000 }), ...more };
  const world = new World({ ...first, plan, next: (_, kind) => (kind === "query" ? { query: 0 } : { command: 0 }) });
  world.run(3_000);
  world.run(120_000, () => world.checker.commands.length >= 5);
  return world;
}

/** Runs until the deployed machine has applied commands on all sound peers. @returns their answers. */
function finish(world: World): unknown[] {
  world.run(world.queue.now + 2_000);
  const sound = world.failDamaged();
  world.heal(sound);
  world.run(world.queue.now + 120_000, () => world.checker.commands.length >= 5);
  expect(world.checker.commands.length).toBeGreaterThanOrEqual(5);
  world.clients.stop();
  const { checker } = world;
  world.run(world.queue.now + 120_000, () =>
    sound.every((peer) => peer.process?.lastApplied === checker.commits.lastIndex),
  );
  const machines = sound.flatMap(({ process }) => process?.machine ?? []);
  for (const machine of machines) checker.compareAtEnd(machine);
  return machines.map((machine) => machine.query(0));
}

test.each([
  ["in memory", Sum, DoubledSum],
  ["durable", StoredSum, RenamedSum],
])("a machine that is %s replays the old commands after a kill, under faults", (_, Old, New) => {
  for (const seed of SEEDS) {
    const world = runningWorld(seed, releaseOf(Old));
    const { commands } = world.checker;
    const takeovers: Entry[] = [];
    world.stopPeers();
    world.deploy({ ...releaseOf(New), onTakeover: (takeover) => takeovers.push(takeover) });
    const answers = finish(world);
    expect(takeovers).toHaveLength(1);
    const [{ index }] = takeovers as [Entry];
    expect(commands.every(({ context }) => context.version === 1 && context.index < index)).toBe(true);
    expect(world.checker.commands.every(({ context }) => context.version === 2 && context.index > index)).toBe(true);
    const before = Number(new Replay(new Old(), commands).advanceTo(index).query(0));
    expect(new Set(answers).size).toBe(1);
    expect(answers[0]).toBeGreaterThan(before);
    // A command that has lost its secret would have added more.
    expect(answers[0]).toBeLessThanOrEqual(before + 512 * world.checker.commands.length);
  }
});

test.each([
  ["a higher version", releaseOf(StrictSum), "has commands of version 1"],
  ["other code", releaseOf(Sum, "edited-options"), "the file of the state machine has changed"],
])("%s is refused after a kill, and admitted after a restart and a clean stop", async (_, next, reason) => {
  const first = releaseOf(Sum);
  const world = runningWorld(1, first, { faults: [], snapshotEvery: 1_000 });
  world.stopPeers();
  expect(() => world.deploy(next)).toThrow(reason);
  world.run(world.queue.now + 1_000);
  expect(world.peers.some(({ isUp }) => isUp)).toBe(false);
  world.deploy(first);
  world.heal(world.peers);
  world.run(world.queue.now + 200);
  expect(await stopCleanly(world)).toBeUndefined();
  world.deploy(next);
  expect(new Set(finish(world)).size).toBe(1);
});

/** Plays a run without other faults, whose deploy follows a kill. */
async function deployAfterKill(seed: number, laterKills: readonly PlannedKill[]) {
  setCommandSecret(secretOfSeed(seed));
  const drawn = drawPlan(seed, { peers: 3, forMs: 2_000, deploys: true });
  const plan = { ...drawn, faults: [], snapshotEvery: 1_000, deploy: { atMs: 1_000, kill: true, laterKills } };
  const workload = { command: () => 0 };
  const notes: string[] = [];
  const watcher = { step() {}, note: (_peer: unknown, _at: number, text: string) => void notes.push(text) };
  const releases = { old: { ...releaseOf(Sum), workload }, next: { ...releaseOf(StrictSum), workload } };
  const { violation, deploys } = await runPlan(plan, releases, { watcher });
  return { violation, deploys, notes: notes.filter((note) => note.includes("machine")) };
}

test.each([1, 2, 3])(
  "the old machine applies its last commands after a kill, and after kills of that run (seed %i)",
  async (seed) => {
    const kills = [
      { step: "start", afterMs: 1 },
      { step: "snapshot", afterMs: 0 },
    ] as const;
    const starts = "the old machine starts, to apply its last commands";
    const killed = "all peers are killed during the old machine's run";
    expect(await deployAfterKill(seed, kills)).toEqual({
      violation: undefined,
      deploys: { started: 1, refused: 0, replayedByOld: 1, replayedByNew: 0 },
      notes: [starts, killed, starts, killed, starts, "the new machine starts"],
    });
  },
);

test("the first release logs marks, and its run does not depend on the hash of its code", () => {
  const [one, other] = ["a-b", "edited-options-imports"].map((code) => runningWorld(1, releaseOf(Sum, code)));
  expect(one?.hash.hex).toBe(other?.hash.hex);
  const stores = one?.peers.filter(({ isDamaged }) => !isDamaged).map((peer) => peer.copyStore().open()) ?? [];
  const versions = stores.flatMap((store) => {
    const { state, runs } = reportVersions(new Sum(), store);
    return [state?.commandVersion, ...runs.map(({ mark }) => (typeof mark === "object" ? mark.version : mark))];
  });
  expect(new Set(versions.filter((version) => version !== undefined))).toEqual(new Set([1]));
});

test("a clean stop without a majority takes no snapshot, and warns", async () => {
  const world = runningWorld(1, releaseOf(Sum), { faults: [], snapshotEvery: 1_000 });
  for (const peer of world.peers.slice(1)) peer.giveUp();
  expect(await stopCleanly(world)).toMatchObject({ code: "ERR_PEER_DOWN" });
  expect(world.peers.map(({ image }) => image.snapshotIndex)).toEqual([0, 0, 0]);
});
