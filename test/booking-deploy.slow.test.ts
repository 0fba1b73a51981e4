import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import { startProvider } from "../examples/booking-provider.ts";
import { compiled } from "./built/compiled.ts";

const CLASSES = pathToFileURL(compiled("examples/booking-classes.ts"));
const CUSTOMERS = 30;
/** How an order with each card ends, and what the provider charges and refunds for it. */
const CARDS = [
  { card: "visa", status: "confirmed", transfers: [40] },
  { card: "flaky", status: "confirmed", transfers: [40] },
  { card: "declined", status: "declined", transfers: [] },
  { card: "silent", status: "voided", transfers: [40, -40] },
];

/** The next release: shows get a Map and an array, with no new `version`. */
const EDITS = {
  "seats = new Map();": "sales = new Map(); orders = []; report() { return [[...this.sales], this.orders]; }",
  "unschedule(this, seat);": "this.sales.set(customer, (this.sales.get(customer) ?? 0) + 1);",
  "const order = randomUUID();": "this.orders.push(order);",
};

async function writeNextRelease(): Promise<URL> {
  let source = await readFile(CLASSES, "utf8");
  for (const [line, added] of Object.entries(EDITS)) {
    expect(source).toContain(line);
    source = source.replace(line, `${line} ${added}`);
  }
  // Beside the first release, where it finds the package.
  const url = new URL("next-release.js", CLASSES);
  await writeFile(url, source);
  return url;
}

async function startWorker(classes: URL, directory: string, providerUrl: string) {
  const args = [classes.href, directory, providerUrl];
  const child = fork(compiled("test/fixtures/booking-worker.ts"), args, { execArgv: [] });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
  });
  const waiting = new Map<number, (result: unknown, error?: string) => void>();
  const replyTo = (number: number) =>
    new Promise((resolve, reject) => {
      waiting.set(number, (result, error) => (error === undefined ? resolve(result) : reject(new Error(error))));
      exited.then(() => reject(new Error("the worker has ended")));
    });
  child.on("message", ([number, result, error]: [number, unknown, string?]) => waiting.get(number)?.(result, error));
  await replyTo(0);
  return {
    isNew: classes !== CLASSES,
    call(name: string, id: string, method: string, ...given: unknown[]) {
      child.send([waiting.size, name, id, method, given]);
      return replyTo(waiting.size);
    },
    async stop() {
      child.disconnect();
      expect(await exited).toEqual([0, null]);
    },
  };
}

type Worker = Awaited<ReturnType<typeof startWorker>>;

test("the booking example settles each order through a rolling deploy that adds fields, under load", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-booking-deploy-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const nextRelease = await writeNextRelease();
  const transfers = new Map<string, number[]>();
  const onTransfer = (order: string, amount: number) => transfers.set(order, [...(transfers.get(order) ?? []), amount]);
  const provider = await startProvider({ onTransfer, failureRate: 0, latencyMs: 20 });
  onTestFinished(provider.stop);
  const start = (classes: URL) => startWorker(classes, join(folder, "data"), provider.url);
  /** Each customer has a show of their own. */
  const orders: ({ id: string; at: number; seat: string; isNew: boolean } & (typeof CARDS)[number])[] = [];
  let seats = 0;

  const book = async (worker: Worker, at: number) => {
    const [customer, show, seat] = [`customer-${at}`, `show-${at}`, `seat-${seats++}`];
    const payment = CARDS[seats % CARDS.length] as (typeof CARDS)[number];
    await worker.call("Show", show, "hold", seat, customer, 600_000);
    const { order } = (await worker.call("Show", show, "buy", seat, customer, payment.card)) as { order: string };
    orders.push({ id: order, at, seat, isNew: worker.isNew, ...payment });
  };
  /** Each worker books for its half of the customers, again and again until both have served all of theirs. */
  const load = async (workers: readonly Worker[]) => {
    let unfinished = workers.length;
    const serve = async (worker: Worker, half: number) => {
      for (let count = 1; unfinished > 0; count++) {
        await book(worker, (2 * count + half) % CUSTOMERS);
        if (count === CUSTOMERS / 2) unfinished--;
      }
    };
    await Promise.all(workers.map(serve));
  };

  const workers = [await start(CLASSES), await start(CLASSES)] as [Worker, Worker];
  await load(workers);
  for (const at of [0, 1] as const) {
    await workers[at].stop();
    workers[at] = await start(nextRelease);
    await load(workers);
  }

  // A new process reads what is stored, and not what the others have cached.
  for (const worker of workers) await worker.stop();
  const { call, stop } = await start(nextRelease);
  for (const { id, status } of orders) {
    await vi.waitFor(async () => expect(await call("Order", id, "progress")).toEqual({ status }), { timeout: 120_000 });
  }
  expect(transfers).toEqual(
    new Map(orders.filter(({ card }) => card !== "declined").map(({ id, transfers }) => [id, transfers])),
  );
  for (let at = 0; at < CUSTOMERS; at++) {
    const own = orders.filter((order) => order.at === at);
    const sold = own.filter(({ status }) => status === "confirmed").map(({ seat }) => [seat, "sold"]);
    const recorded = own.filter(({ isNew }) => isNew).map(({ id }) => id);
    expect(await call("Show", `show-${at}`, "taken")).toEqual(Object.fromEntries(sold));
    expect(await call("Show", `show-${at}`, "report")).toEqual([[[`customer-${at}`, recorded.length]], recorded]);
  }
  await stop();
}, 300_000);
