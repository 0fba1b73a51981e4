import { expect, test } from "vitest";
import type { Metric } from "../../../../src/cluster/monitoring/metrics.ts";
import { find, RetryLater, schedule } from "../../../../src/index.ts";
import { HELD_INDEX } from "../../../../src/services/object/store/keys.ts";
import { COMMIT, type Effect, TIMER } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const options = { logger: { debug() {}, info() {}, warn() {}, error() {} } };
const TIMERS = "flotilla_timer_lateness_seconds";
const TASKS = "flotilla_task_age_seconds";

async function gauge(app: { metrics(): Promise<readonly Metric[]> }, name: string): Promise<unknown> {
  const [first] = (await app.metrics()).find((metric) => metric.name === name)?.values ?? [];
  return first !== undefined && "value" in first ? first.value : undefined;
}

const fail = (error: Error) => {
  throw error;
};

class Plain {
  email = "same";
  hold() {
    schedule(this as never, "expire" as never, { in: 1_000 });
  }
}

const orderThat = (expire: () => unknown) =>
  class extends Plain {
    expire() {
      expire();
    }
  };

class Order extends orderThat(() => {}) {
  static version = 1;
  migrate() {}
}

const RELEASES: Record<string, object> = {
  "an older version": { Order: orderThat(() => {}) },
  "no such method": {
    Order: class extends Plain {
      static version = 1;
      migrate() {}
    },
  },
  "no such class": { Other: Plain },
  "a failing migration": {
    Order: class extends Order {
      static override version = 2;
      override migrate() {
        fail(new Error("no"));
      }
    },
  },
  "a method that throws": {
    Order: Object.assign(
      orderThat(() => fail(new Error("no"))),
      { version: 1 },
    ),
  },
  "a method that postpones": {
    Order: Object.assign(
      orderThat(() => fail(new RetryLater(7_000))),
      { version: 1 },
    ),
  },
  "an unavailable index": {
    Order: Object.assign(
      orderThat(() => find("Order" as never, "byEmail" as never)),
      {
        version: 1,
        indexes: { byEmail: { fields: ["email"], unique: true } },
      },
    ),
  },
};

test.each(Object.entries(RELEASES))("a timer is overdue in a release with %s", async (_, classes) => {
  const first = await openInMemory({ Order }, options);
  for (const id of "ab") await first.Order.get(id).hold();
  expect(await gauge(first, TIMERS)).toBe(0);
  await first.stop();

  const stuck = await openInMemory(classes as { Order: typeof Order }, { ...options, from: first });
  await stuck.clock.advance(61_000);
  expect(await gauge(stuck, TIMERS)).toBe(60);
  await stuck.stop();

  await using fixed = await openInMemory({ Order }, { ...options, from: stuck });
  expect(await gauge(fixed, TIMERS)).toBe(60);
  await fixed.clock.advance(120_000);
  expect(await gauge(fixed, TIMERS)).toBe(0);
});

type App = Awaited<ReturnType<typeof openInMemory<{ Plain: typeof Plain }>>>;

const OBSTACLES: Record<string, (app: App) => Promise<unknown>> = {
  "no worker": async () => {},
  retries: (app) => app.work("mail", () => fail(new Error("no"))),
  RetryLater: (app) => app.work("mail", () => fail(new RetryLater(7_000))),
  "a rate": async (app) => {
    await app.enqueue("mail", 0);
    await app.work("mail", () => {}, { rate: { max: 1, perMs: 3_600_000 } });
  },
  "its group": async (app) => {
    await app.enqueue("mail", 0, { group: "g", in: 3_600_000 });
    await app.work("mail", () => {});
  },
};

test.each(Object.entries(OBSTACLES))("a task is overdue because of %s", async (_, prepare) => {
  await using app = await openInMemory({ Plain }, options);
  await prepare(app);
  const key = await app.enqueue("mail", 1, { group: "g", in: 1_000 });
  await app.enqueue("mail", 2, { in: 3_600_000 });
  await app.clock.advance(61_000);
  expect(await gauge(app, TASKS)).toBe(60);
  await app.cancelTask("mail", key);
  expect(await gauge(app, TASKS)).toBe(0);
});

test("the timers that an earlier version has postponed are indexed in the background", async () => {
  const cluster = new MemoryCluster();
  const effects = Array.from({ length: 2_500 }, (_, n): Effect => {
    const timer = { method: "expire", given: "[[]]", at: cluster.time - n * 1_000, due: cluster.time + 60_000 };
    return [TIMER, "Order/a", String(n).padStart(4, "0"), timer];
  });
  await cluster.store.propose([COMMIT, "e", "e.1", 0, "", cluster.time, effects]);
  await using app = await cluster.openMany({ Order });
  await expect.poll(() => cluster.store.state.get(HELD_INDEX)).toBe(true);
  expect(await gauge(app, TIMERS)).toBe(2_499);
});

test("in memory, allMetrics() has the metrics of the objects until they stop", async () => {
  const app = await openInMemory({ Plain }, options);
  expect(await app.allMetrics()).toEqual(await app.metrics());
  await app.stop();
  await expect(app.allMetrics()).rejects.toMatchObject({ code: "ERR_STOPPED" });
});
