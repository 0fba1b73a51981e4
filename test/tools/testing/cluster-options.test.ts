import { expect, expectTypeOf, it } from "vitest";
import { compareOutcomes } from "../../../src/tools/testing/difference.ts";
import { type Cluster, simulateCluster, spawnCluster, type TestCluster } from "../../../src/tools/testing/index.ts";
import Locks from "./fixtures/locks.ts";

const machine = new URL("./fixtures/locks.ts", import.meta.url);

it("types a cluster by the class of its state machine", async () => {
  await using inferred = await simulateCluster({ machine: Locks });
  await using named = await simulateCluster<typeof Locks>({ machine: Locks });
  const spawn = () => spawnCluster<typeof Locks>({ machine });
  type Spawned = Awaited<ReturnType<typeof spawn>>;
  type Command = Parameters<Locks["apply"]>[0];
  const clusters: TestCluster<typeof Locks>[] = [inferred, named];
  const untyped: TestCluster[] = clusters;
  expectTypeOf(inferred.propose).parameter(0).toEqualTypeOf<Command>();
  expectTypeOf(named.one).parameter(0).toEqualTypeOf<Command>();
  expectTypeOf<Parameters<Spawned["propose"]>[0]>().toEqualTypeOf<Command>();
  expectTypeOf<Spawned>().toExtend<TestCluster<typeof Locks>>();
  expectTypeOf<Spawned>().toExtend<Cluster>();
  expectTypeOf<Awaited<ReturnType<typeof spawnCluster>>>().toEqualTypeOf<Cluster>();
  for (const cluster of untyped) expect(await cluster.query("a")).toBeUndefined();
});

it.each<(options: never) => Promise<unknown>>([simulateCluster, spawnCluster])(
  "%o names the mistake in its options",
  async (start) => {
    await expect(start({ machine: new Locks() } as never)).rejects.toThrow(/^machine\./);
    await expect(start({ compareResult: false } as never)).rejects.toThrow("did you mean compareResults?");
  },
);

it("shows a difference that lies deeper than the shortened values", () => {
  const outcome = (at: number) => ({ result: [[["a", { at }]]], threw: undefined });
  expect(compareOutcomes(outcome(1), outcome(2))).toMatchObject({
    one: "returned 1 in [0][0][1].at",
    other: "returned 2 in [0][0][1].at",
  });
});
