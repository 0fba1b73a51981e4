import { expect, onTestFinished, test } from "vitest";
import { type ClassObjects, open, RaftError } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { DEFINE_VERIFIED_INDEX, INDEX_STEP } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Plain {
  number: string | null = null;
  renumber(number: string): void {
    this.number = number;
  }
}

class Order extends Plain {
  static indexes = { byNumber: { fields: ["number"], unique: true } } as const;
}

const PATIENT = { timeoutMs: 60_000 };
/** More than two steps of a build. */
const MANY = 1_100;
const ignore = () => {};
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

function fill(orders: ClassObjects<typeof Plain>, count: number, numberOf = (at: number) => `n${at}`) {
  return Promise.all(Array.from({ length: count }, (_, at) => orders.get(`${at}`, PATIENT).renumber(numberOf(at))));
}

/** The recovery that the guide shows. */
async function enforce(orders: ClassObjects<typeof Order>): Promise<void> {
  for (;;) {
    try {
      return await orders.waitForIndex("byNumber");
    } catch (error) {
      if (!(error instanceof RaftError) || error.objects === undefined) throw error;
      for (const { id } of error.objects) await orders.get(id, PATIENT).renumber(`duplicate-${id}`);
    }
  }
}

type Opener = <Class extends typeof Plain>(Class: Class) => Promise<{ Order: ClassObjects<Class> } & AsyncDisposable>;

const places: Record<string, () => Promise<Opener>> = {
  async memory() {
    let from: Parameters<typeof openInMemory>[1];
    return (async (Class: typeof Plain) => {
      const app = await openInMemory({ Order: Class }, { logger, ...from });
      from = { from: app };
      return app;
    }) as Opener;
  },
  async directory() {
    const directory = await temporaryFolder();
    return ((Class: typeof Plain) => open({ Order: Class }, { directory, peers: 1, logger })) as Opener;
  },
  async attach() {
    const directory = await temporaryFolder();
    return ((Class: typeof Plain) => open({ Order: Class }, { directory, peers: 1, attach: true, logger })) as Opener;
  },
  async etcd() {
    const server = await startEtcd({ peers: 1 });
    onTestFinished(() => server.stop());
    const etcd = { hosts: server.hosts, prefix: "orders/" };
    return ((Class: typeof Plain) => open({ Order: Class }, { etcd, logger })) as Opener;
  },
};

test.each(Object.entries(places))("%s: the error names the duplicates, and its advice leads out", async (_, place) => {
  const start = await place();
  {
    await using old = await start(Plain);
    await fill(old.Order, 530, (at) => `n${at % 518}`);
  }
  await using app = await start(Order);
  const error: RaftError = await app.Order.waitForIndex("byNumber").catch((thrown) => thrown);
  expect(error.code).toBe("ERR_INDEX_UNAVAILABLE");
  expect(error.message).toMatch(
    /12 objects .* '518': has the key of '0'.*give each another value in an indexed field, or delete it/i,
  );
  expect(error.objects).toHaveLength(10);
  expect(error.objects).toContainEqual({ id: "518", other: "0" });
  await enforce(app.Order);
  expect(await app.Order.count("byNumber")).toBe(530);
  await expect(app.Order.get("new").renumber("n99")).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
});

/** A store whose index is being built by nobody, and an app that does not declare it. */
async function halfBuilt() {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  const old = await cluster.openMany({ Order: Plain });
  await fill(old.Order, MANY);
  const index = { name: "byNumber", ...Order.indexes.byNumber };
  await cluster.store.propose([DEFINE_VERIFIED_INDEX, "defined", "Order", index]);
  expect(cluster.store.state.get("indexes")).toMatchObject([{ phase: "building" }]);
  return { cluster, orders: old.Order as ClassObjects<typeof Order> };
}

test("the wait ends at its timeout, its signal and a stop, and refuses an unknown index", async () => {
  const { cluster, orders } = await halfBuilt();
  await expect(orders.waitForIndex("byNumber", { timeoutMs: 1 })).rejects.toThrow("is still being built");
  const ending = new AbortController();
  const aborted = orders.waitForIndex("byNumber", { signal: ending.signal });
  ending.abort();
  await expect(aborted).rejects.toMatchObject({ code: "ERR_ABORTED" });
  // @ts-expect-error There is no such index.
  await expect(orders.waitForIndex("byName")).rejects.toThrow("one that Order has (byNumber), got 'byName'");
  const stopped = orders.waitForIndex("byNumber");
  await cluster.store.stop();
  await expect(stopped).rejects.toMatchObject({ code: "ERR_STOPPED" });
});

test("the wait outlasts requests that fail in an outage, unless its timeout passes", async () => {
  const { cluster, orders } = await halfBuilt();
  const outage = (code: RaftError["code"]) => () => Promise.reject(new RaftError(code, "no answer within 7 ms"));
  cluster.beforeAnswer = outage("ERR_TIMEOUT");
  const late = orders.waitForIndex("byNumber", { timeoutMs: 0 });
  await expect(late).rejects.toMatchObject({ code: "ERR_TIMEOUT", message: "no answer within 0 ms" });
  for (const code of ["ERR_TIMEOUT", "ERR_NOT_LEADER", "ERR_PEER_DOWN"] as const) {
    cluster.beforeAnswer = outage(code);
    await orders.waitForIndex("byNumber");
    cluster.fault = outage("ERR_UNKNOWN_OUTCOME");
    await orders.waitForIndex("byNumber", PATIENT);
    expect([cluster.beforeAnswer, cluster.fault]).toEqual([undefined, undefined]);
  }
  expect(await orders.count("byNumber")).toBe(MANY);
});

test("a call that found its key free during the build cannot commit it after the wait", async () => {
  const { cluster, orders } = await halfBuilt();
  // The executor learns of the index.
  await orders.get("0").renumber("first");
  cluster.fault = async (commit) => {
    await cluster.store.propose([INDEX_STEP]);
    await orders.waitForIndex("byNumber");
    return commit();
  };
  // The build reaches "999" last.
  await expect(orders.get("1", PATIENT).renumber("n999")).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
  expect(await orders.count("byNumber")).toBe(MANY);
});
