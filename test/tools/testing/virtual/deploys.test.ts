import { randomUUID } from "node:crypto";
import { expect, expectTypeOf, test } from "vitest";
import type { ApplyContext, StateReader, StateWriter } from "../../../../src/machine/state-machine.ts";
import { simulateCluster, type TestCluster } from "../../../../src/tools/testing/index.ts";

class Wallet {
  readonly version: number = 1;
  balance = 0;
  apply(amount: number, _context: ApplyContext): unknown {
    this.balance += amount;
    return this.balance;
  }
  query(_: "balance"): number {
    return this.balance;
  }
  snapshot() {
    return [Buffer.from(JSON.stringify(this.balance))];
  }
  restore(chunks: Iterable<Uint8Array>) {
    this.balance = JSON.parse(Buffer.concat([...chunks]).toString());
  }
}

class Charging extends Wallet {
  override readonly version = 2;
  readonly appliesSince = 1;
  override apply(amount: number, { version }: ApplyContext) {
    this.balance += version >= 2 ? amount - 1 : amount;
    return { balance: this.balance };
  }
}

class Stored {
  readonly durable = true as const;
  readonly version: number = 1;
  apply(amount: number, _: ApplyContext, state: StateWriter) {
    state.put("balance", Number(state.get("balance") ?? 0) + amount);
  }
  query(_: "balance", state: StateReader) {
    return state.get("balance");
  }
}

class InCents extends Stored {
  override readonly version = 2;
  readonly appliesSince = 1;
  migrate(_from: number, state: StateWriter) {
    state.put("balance", Number(state.get("balance") ?? 0) * 100);
  }
}

function localAnswers(cluster: Pick<TestCluster, "peers">): Promise<unknown[]> {
  return Promise.all(cluster.peers.map((peer) => peer.query("balance", { consistency: "local" })));
}

test("a class replays the old commands with their version, and types the cluster", async () => {
  await using cluster = await simulateCluster({ machine: Wallet });
  await cluster.propose(100);
  const next = await cluster.redeploy(Charging, { restored: true });
  const { result } = await next.propose(10);
  expectTypeOf(result).toEqualTypeOf<{ balance: number }>();
  expect(result).toEqual({ balance: 109 });
  expect(next).toBe(cluster);
});

test("a class is hashed by its source, its base classes and its options", async () => {
  class Edited extends Wallet {}
  await using cluster = await simulateCluster({ machine: Wallet });
  await cluster.propose(100);
  const refused = { code: "ERR_MACHINE_MODULE", message: expect.stringContaining("its version is still 1") };
  await expect(cluster.redeploy(Edited, { restored: true })).rejects.toMatchObject(refused);
  await expect(cluster.redeploy({ module: Wallet, options: 1 as never }, { restored: true })).rejects.toMatchObject(
    refused,
  );
  await cluster.redeploy(Wallet);
  await cluster.redeploy(Edited);
  expect(await cluster.query("balance")).toBe(100);
});

test("an old command draws the same unpredictable bytes in its replay", async () => {
  class Drawing extends Wallet {
    override apply() {
      this.balance = Number.parseInt(randomUUID().slice(0, 8), 16);
      return this.balance;
    }
  }
  await using cluster = await simulateCluster({ machine: Drawing });
  const { result } = await cluster.propose(undefined as never);
  await cluster.redeploy(Drawing, { kill: true });
  expect(await cluster.query("balance")).toBe(result);
});

test("the same source fails if a variable outside it changes the result of an old command", async () => {
  const withFee = (fee: number) =>
    class extends Wallet {
      override apply(amount: number, context: ApplyContext) {
        return super.apply(amount - fee, context);
      }
    };
  await using cluster = await simulateCluster({ machine: withFee(0) });
  await cluster.propose(100);
  const deployed = cluster.redeploy(withFee(1), { kill: true }).then((next) => next.query("balance"));
  await expect(deployed).rejects.toThrow("has another result after the deploy");
});

test("replicas that differ because one has replayed more old commands fail the cluster", async () => {
  class Careless extends Charging {
    override apply(amount: number, context: ApplyContext) {
      return super.apply(amount, { ...context, version: 2 });
    }
  }
  const cluster = await simulateCluster({ machine: Wallet });
  await cluster.one(100, 3);
  await cluster.peer("p1").snapshot();
  await cluster.redeploy(Careless, { restored: true });
  await cluster.query("balance");
  await expect(cluster.stop()).rejects.toThrow("The cause is probably the deploy");
});

test.each([false, true])(
  "a follower that was cut off migrates at the same entry when it returns (restored: %s)",
  async (restored) => {
    await using cluster = await simulateCluster({ machine: Stored });
    await cluster.one(1, 3);
    await cluster.faults.isolate("p3");
    await cluster.session().propose(2);
    const next = await cluster.redeploy(InCents, { kill: true, restored });
    await next.session().propose(5);
    await next.faults.heal();
    await next.clock.advance(2_000);
    expect(await localAnswers(next)).toEqual([305, 305, 305]);
  },
);

test("a migration that throws is refused, and the previous machine goes on under all checks", async () => {
  class Failing extends InCents {
    override migrate(): never {
      throw new Error("no such field");
    }
  }
  await using cluster = await simulateCluster({ machine: Stored });
  await cluster.propose(1);
  await expect(cluster.redeploy(Failing)).rejects.toMatchObject({ code: "ERR_MACHINE_THREW" });
  await cluster.redeploy(Stored);
  await cluster.propose(2);
  await cluster.redeploy(InCents, { kill: true });
  expect(await cluster.query("balance")).toBe(300);
});

test.each(["a command", "the stop"])("a migration that throws in only one instance fails %s", async (next) => {
  let calls = 0;
  class Flaky extends InCents {
    override migrate(from: number, state: StateWriter) {
      // The full replay migrates first.
      if (calls++ === 0) throw new Error("not ready");
      super.migrate(from, state);
    }
  }
  const cluster = await simulateCluster({ machine: Stored });
  await cluster.propose(1);
  await cluster.redeploy(Flaky);
  const failure = /another instance fails to start.*not ready/s;
  if (next === "a command") {
    await expect(cluster.propose(2)).rejects.toThrow(failure);
    await cluster.stop().catch(() => {});
  } else await expect(cluster.stop()).rejects.toThrow(failure);
});

test("a seed repeats a run with deploys", async () => {
  const run = async () => {
    await using cluster = await simulateCluster({ machine: Wallet, seed: 7 });
    await cluster.faults.all({ drop: 0.1, delayMs: [1, 20] });
    await cluster.session().propose(100);
    await cluster.redeploy(Charging);
    await cluster.session().propose(10);
    return [cluster.clock.now(), await cluster.counters()];
  };
  expect(await run()).toEqual(await run());
});

test("a stop during a deploy ends it", async () => {
  const cluster = await simulateCluster({ machine: Wallet });
  await cluster.propose(100);
  const deployed = expect(cluster.redeploy(Charging)).rejects.toMatchObject({ code: "ERR_STOPPED" });
  await cluster.stop();
  await deployed;
});
