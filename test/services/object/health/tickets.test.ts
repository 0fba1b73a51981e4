import { expect, test } from "vitest";
import { emit, enqueue, PermanentError, RetryLater, schedule } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { numbers, QUIET } from "../work/common.ts";

// The tickets of an operator that need no cluster, and the days on which nobody may be called. The archive, the disks and
// the peers are in on-clusters.test.ts and cluster-problems.test.ts.

const TICK_MS = 30_000;
const FIVE_MINUTES = 10;

class Order {
  address = "Main Street";

  place(options: object): void {
    enqueue("charge", null, { onFailure: [this, "decline"], ...options });
    schedule(this, "ship", { in: 1_000 });
    emit("placed");
  }

  decline(): void {}

  ship(): void {
    if (world.isShipping === false) throw new Error("no label for parcel 17");
  }
}

/** What the app depends on. */
interface World {
  charge?: (key: string, attempt: number) => void;
  isShipping?: boolean;
  /** The options of new tasks. */
  options?: object;
  ordersPerTick?: number;
}

let world: World = {};

function fail(error: Error): never {
  throw error;
}

const down = () => fail(new Error("the provider has answered 503"));

async function openShop() {
  world = {};
  const app = await openInMemory({ Order }, { ...QUIET, now: new Date("2027-03-01T10:00:10Z") });
  const work = () =>
    app.work("charge", (_input, { key, attempt }) => world.charge?.(key, attempt), { concurrency: 50 });
  let orders = 0;
  const shop = {
    app,
    work,
    worker: await work(),
    /** Plays ticks until health has these codes, or all of them. @returns the codes of each tick. */
    async play(ticks: number, until?: string): Promise<string[]> {
      const seen: string[] = [];
      while (seen.length < ticks && (until === undefined || seen.at(-1) !== until)) {
        const place = () => app.Order.get(`${orders++}`).place(world.options ?? {});
        await Promise.all(numbers(world.ordersPerTick ?? 1).map(place));
        await app.clock.advance(TICK_MS);
        seen.push((await app.health()).problems.map(({ code }) => code).join());
      }
      return seen;
    },
    [Symbol.asyncDispose]: () => app.stop(),
  };
  return shop;
}

type Shop = Awaited<ReturnType<typeof openShop>>;

interface Ticket {
  readonly name: string;
  readonly world?: World;
  readonly cause?: (shop: Shop) => Promise<unknown>;
  readonly code: string;
  readonly text: RegExp;
  /** Within how many ticks it is reported. Default: five minutes. */
  readonly ticks?: number;
  readonly repair?: (shop: Shop) => Promise<unknown>;
}

const PROVIDER = /of the last \d+ attempts of the queue charge have failed.*pause the queue.*503/;

const TICKETS: readonly Ticket[] = [
  { name: "a provider is down", world: { charge: down }, code: "tasks-failing", text: PROVIDER },
  {
    name: "it is down in a busy hour",
    world: { charge: down, ordersPerTick: 20 },
    code: "tasks-failing",
    text: PROVIDER,
  },
  {
    name: "it is down, and each task has one attempt",
    world: { charge: down, options: { retry: { attempts: 1 } } },
    code: "tasks-failing",
    text: PROVIDER,
  },
  {
    name: "it refuses each task for good, and there is no onFailure",
    world: { charge: () => fail(new PermanentError("401")), options: { onFailure: undefined }, ordersPerTick: 5 },
    code: "tasks-failed",
    text: /tasks of the queue charge have failed.*pause the queue.*401/,
    repair: ({ app }) => app.retryTasks({ state: "failed" }),
  },
  {
    name: "a timer throws",
    world: { isShipping: false, ordersPerTick: 2 },
    code: "timers-failing",
    text: /attempts of the timers of the class Order have failed.*no label/,
  },
  {
    name: "a queue is left paused",
    cause: ({ app }) => app.pauseQueue("charge"),
    code: "queue-paused",
    text: /charge is paused/,
    repair: ({ app }) => app.resumeQueue("charge"),
  },
  {
    name: "a queue has no worker",
    cause: ({ worker }) => worker.stop(),
    code: "tasks-overdue",
    ticks: 2 * FIVE_MINUTES + 1,
    text: /a process works on the queue/,
    repair: ({ work }) => work(),
  },
  {
    name: "a consumer is stuck",
    cause: async ({ app }) => (await app.consume("mail", () => {})).stop(),
    code: "consumer-lag",
    text: /consumer mail is/,
    repair: ({ app }) => app.removeConsumer("mail"),
  },
];

test.each(TICKETS)("health reports that $name, until that is repaired", async (ticket) => {
  await using shop = await openShop();
  world = { ordersPerTick: ticket.world?.ordersPerTick ?? 1 };
  expect(new Set(await shop.play(FIVE_MINUTES))).toEqual(new Set([""]));
  world = ticket.world ?? {};
  await ticket.cause?.(shop);
  expect((await shop.play(ticket.ticks ?? FIVE_MINUTES, ticket.code)).at(-1)).toBe(ticket.code);
  expect(await shop.play(4)).toEqual(Array(4).fill(ticket.code));
  const { status, problems } = await shop.app.health();
  expect(status).toBe("warning");
  expect(`${problems[0]?.message} ${problems[0]?.advice}`).toMatch(ticket.text);
  world = { ordersPerTick: world.ordersPerTick ?? 1 };
  await ticket.repair?.(shop);
  expect((await shop.play(FIVE_MINUTES, "")).at(-1)).toBe("");
  expect(new Set(await shop.play(FIVE_MINUTES))).toEqual(new Set([""]));
});

test.each([
  [2, { attempts: 1 }],
  [4, { attempts: 3 }],
  [12, {}],
])("an outage is reported also with one order in %d minutes, and the retries %o", async (minutes, retry) => {
  await using shop = await openShop();
  const order = async (charge?: () => void) => {
    world = { ...(charge && { charge }), options: { retry } };
    const [codes] = await shop.play(1);
    world.ordersPerTick = 0;
    await shop.play(2 * minutes - 1);
    return codes;
  };
  for (const _ of numbers(3)) await order();
  for (const _ of numbers(4)) await order(down);
  expect(await order(down)).toBe("tasks-failing");
  for (const _ of numbers(2)) await order();
  expect(await order()).toBe("");
});

function everyTenth(): () => void {
  let attempts = 0;
  return () => void (++attempts % 10 === 0 && down());
}

function onlyFirstTask(): (key: string) => void {
  let first: string | undefined;
  return (key) => {
    first ??= key;
    if (key === first) down();
  };
}

test.each<[string, World]>([
  ["nothing happens", { ordersPerTick: 0 }],
  ["the shop is busy", { ordersPerTick: 30 }],
  ["one attempt in ten fails", { charge: everyTenth() }],
  ["one attempt in ten fails in a busy hour", { charge: everyTenth(), ordersPerTick: 30 }],
  ["a single task keeps failing", { charge: onlyFirstTask() }],
  ["the provider asks for patience", { charge: () => fail(new RetryLater(120_000)) }],
  ["every card is declined", { charge: () => fail(new PermanentError("declined")), ordersPerTick: 5 }],
])("health is ok while %s", async (_name, day) => {
  await using shop = await openShop();
  world = day;
  expect(new Set(await shop.play(19))).toEqual(new Set([""]));
});

test("an import is a warning while its calls complete, and no failure", async () => {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  let isImporting = true;
  class Member {
    join(): void {
      if (isImporting) Atomics.wait(cell, 0, 0, 10);
    }
  }
  await using app = await openInMemory({ Member });
  const joined = Promise.all(numbers(10_000).map((at) => app.Member.get(`${at}`).join()));
  const checks = await Promise.all([app.health(), app.health({ timeoutMs: 500 })]);
  isImporting = false;
  for (const health of checks) expect(health).toMatchObject({ status: "warning", problems: [{ code: "busy" }] });
  await joined;
  expect((await app.health()).status).toBe("ok");
});
