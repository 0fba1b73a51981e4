import { beforeEach, describe, expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { Layout } from "../../../src/services/hosts/layout.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost, type SimHostOptions } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

const layout = new Layout(PREFIX);
const THREW = { code: "ERR_MACHINE_THREW", message: expect.stringContaining("no snapshot") };

let time: VirtualTime;
let etcd: ModelEtcd;
let started: number;

beforeEach(() => {
  time = new VirtualTime();
  etcd = new ModelEtcd(time, seededRandom(1));
  started = 0;
});

function fail(): never {
  throw new Error("no snapshot");
}

/** The options for a sum that calls `onSnapshot` before the first chunk, and `onChunk` before the second. */
function sum(versions: { version: number; appliesSince?: number }, onSnapshot = () => {}, onChunk = () => {}) {
  const spare = () => {
    let total = 0;
    return {
      ...versions,
      apply: (amount: unknown) => (total += amount as number),
      query: () => total,
      *snapshot() {
        onSnapshot();
        yield Buffer.from(String(total));
        onChunk();
        yield Buffer.from(" ");
      },
      restore(chunks: Iterable<Uint8Array>) {
        total = Number(Buffer.concat([...chunks]));
      },
    };
  };
  return { machine: spare(), spare, kinds: ["own"], minLogBytes: 1 << 20 } satisfies SimHostOptions;
}

const launch = (options: SimHostOptions) => new SimHost(`h${++started}`, etcd, time, options);

async function start(options: SimHostOptions): Promise<SimHost> {
  const host = launch(options);
  await time.until(() => host.isUp || host.failure !== undefined, 30_000, "a start");
  return host;
}

const add = (host: SimHost, amount: number) => time.settled(host.propose(amount));
const has = (key: string) => etcd.read({ key }).count > 0;
const V1 = { version: 1, appliesSince: 1 };

it("the last host writes its snapshot only if its version has accepted a command", async () => {
  const killed = await start(sum(V1));
  await add(killed, 5);
  killed.kill();
  await time.pass(15_000);
  await time.settled((await start(sum({ version: 2, appliesSince: 1 }))).stop());
  expect(has(layout.manifest)).toBe(false);
  await time.settled((await start(sum(V1))).stop());
  expect(await add(await start(sum({ version: 2 })), 1)).toEqual({ result: 6 });
});

describe("a snapshot() that throws", () => {
  it.each(["at once", "in a later chunk"])("%s is reported, and retried with a backoff", async (when) => {
    let isBroken = true;
    const step = () => void (isBroken && fail());
    const host = await start({ ...(when === "at once" ? sum(V1, step) : sum(V1, undefined, step)), minLogBytes: 1 });
    for (let total = 1; total <= 100; total++) {
      expect(await add(host, 1)).toEqual({ result: total });
      await time.pass(200);
    }
    expect(host.snapshotFailures).toMatchObject([THREW, THREW, THREW, THREW, THREW]);
    expect([has(layout.manifest), has(layout.lock)]).toEqual([false, false]);
    isBroken = false;
    await time.until(() => has(layout.manifest), 60_000, "a snapshot");
  });

  it("fails a purge, and does not delay a stop", async () => {
    const host = await start(sum(V1, fail));
    await add(host, 5);
    const state = await host.replica.purgeStep({ step: "begin" });
    if ("obstacle" in state) return expect.unreachable();
    await host.replica.purgeStep(state);
    await time.pass(500);
    await expect(host.replica.purgeStep(state)).rejects.toMatchObject(THREW);
    await time.settled(host.stop(), 2_000);
    expect(host.snapshotFailures).toHaveLength(2);
    expect(host.warnings).toEqual([expect.stringMatching(/goes on without its snapshot: .*no snapshot/)]);
    expect(await add(await start(sum(V1)), 1)).toEqual({ result: 6 });
  });

  it.each([0, 1])("after %i good ones lets its fix take over from busy hosts", async (good) => {
    let calls = 0;
    const step = () => void (calls++ >= good && fail());
    const old = await start(sum(V1, step));
    const other = await start(sum(V1, step));
    await add(old, 1);
    const next = launch(sum({ version: 2, appliesSince: 1 }));
    let acknowledged = 1;
    while (time.now < 30_000 && "result" in (await add(old, 1))) acknowledged++;
    expect(await time.settled(next.query(null), 10_000)).toEqual({ result: acknowledged });
    expect([old.failure, other.failure]).toMatchObject([
      { code: "ERR_MACHINE_MODULE" },
      { code: "ERR_MACHINE_MODULE" },
    ]);
  });

  it.each([1, 2])("only in call %i refuses no deploy", async (failing) => {
    let calls = 0;
    const old = await start(sum(V1, () => void (++calls === failing && fail())));
    await add(old, 1);
    const next = launch(sum({ version: 2, appliesSince: 2 }));
    let acknowledged = 1;
    while (time.now < 30_000 && !next.isUp) {
      if (old.failure === undefined && "result" in (await add(old, 1))) acknowledged++;
      else await time.pass(10);
    }
    expect([next.failure, old.snapshotFailures]).toMatchObject([undefined, [THREW]]);
    expect(await add(next, 1)).toEqual({ result: acknowledged + 1 });
  });

  it.each([
    [V1, { version: 2, appliesSince: 2 }],
    [{ version: 1 }, { version: 2 }],
  ])("in %o refuses %o, which may not replay the log, and serves on", async (before, after) => {
    const old = await start(sum(before, fail));
    await add(old, 1);
    expect((await start(sum(after))).failure).toMatchObject({ code: "ERR_MACHINE_MODULE" });
    expect(await add(old, 1)).toEqual({ result: 2 });
  });
});

it("a snapshot() that outlasts the lease is stored, if no other host has begun one", async () => {
  let calls = 0;
  const host = await start(
    sum(V1, () => {
      calls++;
      time.spend(13_000);
    }),
  );
  await add(host, 5);
  await time.settled(host.stop());
  expect([has(layout.manifest), calls]).toEqual([true, 1]);
});

describe("a snapshot() that hangs", () => {
  /** Leaves a command in the log, and the key and the lock of a host whose app keeps renewing its lease. */
  async function hang(): Promise<void> {
    const old = await start({ ...sum(V1), stuckMs: 600_000 });
    await add(old, 1);
    const [report] = etcd.read(layout.hosts).kvs;
    old.kill();
    // A report in flight would attach the key to the lease again.
    await time.pass(1_000);
    etcd.change("Put", { key: report?.key as string, value: report?.value as Uint8Array });
    etcd.change("Put", { key: layout.lock, value: Buffer.from("h1") });
  }

  it("delays a release that may replay the log by 10 s, whatever stuckMs is, and loses its lock", async () => {
    await hang();
    const next = launch(sum({ version: 2, appliesSince: 1 }));
    await time.pass(9_000);
    expect(next.isUp).toBe(false);
    await time.until(() => next.isUp, 5_000, "the takeover");
    expect(await add(next, 1)).toEqual({ result: 2 });
    await time.settled(next.stop());
    expect([has(layout.manifest), has(layout.lock)]).toEqual([true, false]);
  });

  it("is awaited by a release that may not replay the log", async () => {
    await hang();
    const next = launch(sum({ version: 2, appliesSince: 2 }));
    await time.pass(100_000);
    expect([next.isUp, next.failure]).toEqual([false, undefined]);
  });
});
