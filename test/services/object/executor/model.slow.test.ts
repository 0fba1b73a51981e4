import { expect, test } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { seededRandom } from "../../../../src/base/random.ts";
import { callError } from "../../../../src/cluster/client/call-errors.ts";
import { NO_CLASSES } from "../../../../src/encoding/values/classes.ts";
import { deserialize } from "../../../../src/encoding/values/copy.ts";
import { VERSION } from "../../../../src/services/object/store/keys.ts";
import { listTimers, nextDue } from "../../../../src/services/object/store/work/timers.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { cellClass, drawSteps, IDS, Model, type Step } from "./model.ts";

const SEEDS = 12;
const ROUNDS = 25;
/** A call may be refused like this, and has no effect then. */
const FROZEN = /has frozen its state and then thrown/;

test.each(Array.from({ length: SEEDS }, (_, at) => at + 1))("transactions equal the model: seed %i", async (seed) => {
  const random = seededRandom(seed);
  const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)] as Item;
  const cluster = new MemoryCluster();
  cluster.time = 0;
  const { state } = cluster.store;
  const model = new Model(seed);
  const open = (runTimers: boolean) =>
    cluster.openMany(
      { Cell: cellClass(seed) },
      { runTimers, cacheBytes: pick([0, 20_000, 1 << 30]), commandBytes: pick([8 << 10, 1 << 20]) },
    );
  await using first = await open(true);
  await using second = await open(false);
  type App = typeof first;
  const keyed: { id: string; steps: Step[]; key: string }[] = [];
  const receipts = new Map<string, string>();
  const differences: unknown[] = [];
  /** Whether the command whose answer was lost was a commit that was applied. */
  let isLostApplied = false;

  /** Calls settle in their serial order, so that is when the model runs them. */
  const call = async (app: App) => {
    const isRepeat = keyed.length > 0 && random() < 0.15;
    const fresh = { id: pick(IDS), steps: drawSteps(random), key: random() < 0.3 ? `key ${keyed.length}` : "" };
    const { id, steps, key } = isRepeat ? pick(keyed) : fresh;
    if (!isRepeat && key !== "") keyed.push(fresh);
    let actual: string | undefined;
    try {
      actual = await app.Cell.get(id, key === "" ? {} : { idempotencyKey: key }).run(steps);
    } catch (error) {
      const { message } = error as Error;
      if (FROZEN.test(message)) return;
      if (!(error instanceof RaftError)) actual = message === "as planned" ? "caught" : (error as Error).stack;
      else if (!isLostApplied) return;
    }
    const expected = receipts.get(key) ?? model.call(id, steps);
    if (key !== "" && expected !== "caught") receipts.set(key, expected);
    if (actual !== undefined && actual !== expected) differences.push({ id, steps, actual, expected });
  };
  const burst = (app: App) => Promise.all(Array.from({ length: pick([1, 2, 6]) }, () => call(app)));
  const compare = async (app: App, consistency: "local" | "linearizable") => {
    for (const id of IDS) expect(await app.Cell.get(id, { consistency }).show()).toBe(model.instance(id).show());
  };
  const faults: ((app: App) => MemoryCluster["fault"])[] = [
    () => undefined,
    (app) => async (apply) => {
      await burst(app === first ? second : first);
      return apply();
    },
    () => async (apply) => {
      const version = state.get(VERSION);
      if (random() < 0.6) await apply();
      isLostApplied = state.get(VERSION) !== version;
      throw callError("ERR_UNKNOWN_OUTCOME", "lost");
    },
    (app) => async (apply) => {
      // A read of an object that the batch creates or deletes waits for the commit, and then sees it.
      const id = pick(IDS);
      const committed = model.instance(id).show();
      const read = app.Cell.get(id, { consistency: "local" }).show();
      const seen = await Promise.race([read, new Promise((resolve) => setTimeout(resolve, 25, committed))]);
      if (seen !== committed) differences.push({ id, seen, committed });
      return apply();
    },
  ];

  for (let round = 0; round < ROUNDS; round++) {
    const app = pick([first, second]);
    cluster.fault = faults[pick([0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 3])]?.(app);
    await burst(app);
    cluster.fault = undefined;
    expect(differences).toEqual([]);
    if (random() < 0.4) {
      model.tick();
      cluster.time = model.now;
      while ((nextDue(state, ["Cell"]) ?? Number.POSITIVE_INFINITY) <= model.now) await first.Cell.exists("a");
    }
    if (random() < 0.3) await compare(pick([first, second]), "linearizable");
    const { objects, timers, events } = model.state;
    expect((await app.Cell.list()).ids).toEqual(IDS.filter((id) => objects[id] !== undefined));
    expect(cluster.events(Math.max(0, events.length - 50)).events.map((text) => deserialize(text, NO_CLASSES))).toEqual(
      events.slice(-50),
    );
    const stored = IDS.flatMap((id) =>
      listTimers(state, `Cell/${id}`, "").timers.map(([, key, { due }]) => `${id} ${key} ${due}`),
    );
    expect(stored).toEqual(timers.map(({ id, key, due }) => `${id} ${key} ${due}`).sort());
  }
  await using third = await open(false);
  for (const app of [first, second, third]) await compare(app, "linearizable");
});
