import type { Engine } from "../../src/index.ts";
import type * as kvEntry from "../../src/kv.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { drain, fill, follow, listOf, PATIENT, rowOf, scattered } from "./data.ts";
import type { Cases, Step, Trial } from "./trial.ts";

const QUEUE = `export default class {
  durable = true;
  version = 1;
  apply({ fill, take, pass }, _context, state) {
    for (let at = 0; at < (fill ?? 0); at++) state.put(String(at).padStart(9, "0"), at);
    if (pass) for (const [key] of state.entries()) state.delete(key);
    for (let at = 0; at < (take ?? 0); at++) {
      const [[key]] = state.entries();
      state.delete(key);
    }
  }
  query() {}
}`;

export async function clientOf(trial: Trial, engine: Engine): Promise<kvEntry.KvClient> {
  const { KvClient } = await trial.load<typeof kvEntry>("kv");
  return new KvClient(engine);
}

/** Runs steps on the map in memory, and then on the durable map. */
function compareMaps(trial: Trial, steps: (step: Step, kv: kvEntry.KvClient) => Promise<void>): Promise<void> {
  const { Supervisor, durableKeyValueMap } = trial.flotilla;
  const on = (name: string, options: object) => async (step: Step) => {
    await using cluster = await Supervisor.start({ directory: trial.path(name), ...options });
    await steps(step, await clientOf(trial, cluster));
  };
  return trial.compare("the map in memory", on("memory", {}), on("durable", { machine: durableKeyValueMap }));
}

export const MAP_CASES: Cases = {
  async watches(trial) {
    await using cluster = await trial.flotilla.Supervisor.start({ directory: trial.path("data") });
    const kv = await clientOf(trial, cluster);
    const puts = () => forEachIndex(200, 1, (at) => kv.put("other", at, PATIENT));
    await puts();
    const plain = await trial.baseline("without watches", puts);
    const count = trial.size(1_000);
    await using _watches = follow(count, (at, signal) => kv.watch({ prefix: `user/${at}/`, signal }));
    await puts();
    await trial.measure(`200 puts beside ${count} idle watches`, plain, puts);
  },

  async "durable-appends"(trial) {
    const { Supervisor, durableKeyValueMap } = trial.flotilla;
    await using cluster = await Supervisor.start({ directory: trial.path("data"), machine: durableKeyValueMap });
    const kv = await clientOf(trial, cluster);
    const appendTo = (key: string) => forEachIndex(500, 16, () => kv.append(key, "0123456789", PATIENT));
    const length = trial.size(500_000);
    await kv.put("long", "x".repeat(length), PATIENT);
    await appendTo("warm-up");
    const short = await trial.baseline("to a short string", () => appendTo("short"));
    await trial.measure(`500 appends to ${length} characters`, short, () => appendTo("long"));
  },

  async "durable-first-key"(trial) {
    const machine = trial.file("queue.mjs", QUEUE);
    await using cluster = await trial.flotilla.Supervisor.start({ directory: trial.path("data"), machine });
    const count = trial.size(5_000);
    await cluster.propose({ fill: count }, PATIENT);
    const pass = await trial.baseline("one pass", () => cluster.propose({ pass: true }, PATIENT));
    await cluster.propose({ fill: count }, PATIENT);
    await trial.measure(`take the first key ${count} times`, pass, () => cluster.propose({ take: count }, PATIENT));
  },

  "durable-long-keys": (trial) =>
    compareMaps(trial, async (step, kv) => {
      const count = trial.size(20_000);
      await step(`put ${count} keys of 1 KB`, () => fill(kv, count, Number, (at) => "é".repeat(500) + scattered(at)));
      await step("scan them", () => drain(kv.scan({}, PATIENT)));
    }),

  "durable-rows": (trial) =>
    compareMaps(trial, async (step, kv) => {
      const count = trial.size(50_000);
      await step(`put ${count} rows`, () => fill(kv, count, rowOf));
      await step("scan them", () => drain(kv.scan({}, PATIENT)));
      await step("get a tenth", () => forEachIndex(count / 10, 16, (at) => kv.get(scattered(at * 10), PATIENT)));
      await kv.put("large", listOf(count / 10, rowOf), PATIENT);
      const failingPut = () => kv.put("large", 1, { version: 0, ...PATIENT });
      await step("40 failed conditional puts of a large value", () => forEachIndex(40, 1, failingPut));
    }),

  async "large-values"(trial) {
    await using cluster = await trial.flotilla.Supervisor.start({ directory: trial.path("data") });
    const kv = await clientOf(trial, cluster);
    const value = listOf(trial.size(5_000), rowOf);
    const copies = await trial.baseline("JSON copies", () =>
      listOf(40, () => JSON.parse(JSON.stringify(value)).length),
    );
    const repeat = (call: () => Promise<unknown>) => () => forEachIndex(40, 1, call);
    await trial.measure(
      `40 puts of ${value.length} rows`,
      copies,
      repeat(() => kv.put("key", value, PATIENT)),
    );
    await trial.measure(
      "40 gets of them",
      copies,
      repeat(() => kv.get("key", PATIENT)),
    );
  },
};
