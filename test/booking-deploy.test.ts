import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { expect, inject, onTestFinished, test } from "vitest";

const CLASSES = new URL("../examples/booking-classes.ts", import.meta.url);
const CUSTOMERS = 30;
const [DEPOSIT, PRICE] = [100, 40];
/** With this tsconfig, imports of "flotilla" get the compiled source, as for users of the package. */
const env = { ...process.env, TSX_TSCONFIG_PATH: fileURLToPath(new URL("tsconfig.json", inject("built"))) };

/** The next release: accounts get an array and shows a Map, with no new `version`. */
const EDITS = {
  "private funds = 0;": "private entries: number[] = []; statement() { return this.entries; }",
  "this.funds += amount;": "this.entries.push(amount);",
  "this.funds -= amount;": "this.entries.push(-amount);",
  "private seats = new Map<string, Seat>();": "private sales = new Map(); report() { return [...this.sales]; }",
  "unschedule(this, seat);": "this.sales.set(customer, (this.sales.get(customer) ?? 0) + 1);",
};

async function writeNextRelease(folder: string): Promise<URL> {
  let source = await readFile(CLASSES, "utf8");
  for (const [line, added] of Object.entries(EDITS)) {
    expect(source).toContain(line);
    source = source.replace(line, `${line} ${added}`);
  }
  const path = join(folder, "next-release.mts");
  await writeFile(path, source);
  return pathToFileURL(path);
}

async function startWorker(classes: URL, directory: string) {
  const child = fork(new URL("fixtures/booking-worker.ts", import.meta.url), [classes.href, directory], {
    env,
    execArgv: ["--import", import.meta.resolve("tsx")],
  });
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

test("the booking example keeps its totals through a rolling deploy that adds fields, under load", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-booking-deploy-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const nextRelease = await writeNextRelease(folder);
  const start = (classes: URL) => startWorker(classes, join(folder, "data"));
  /** By customer, each of whom has a show of their own: the seats bought in all, and from the new release. */
  const bought = Array.from({ length: CUSTOMERS }, () => ({ all: 0, recorded: 0 }));
  let seats = 0;

  const book = async (worker: Worker, at: number) => {
    const [customer, show, seat] = [`customer-${at}`, `show-${at}`, `seat-${seats++}`];
    await worker.call("Account", customer, "deposit", DEPOSIT);
    await worker.call("Show", show, "hold", seat, customer, 600_000);
    await worker.call("Show", show, "buy", seat, customer);
    const counts = bought[at] as (typeof bought)[number];
    counts.all++;
    if (worker.isNew) counts.recorded++;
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
  const total = { all: 0, recorded: 0 };
  for (const [at, { all, recorded }] of bought.entries()) {
    const [customer, show] = [`customer-${at}`, `show-${at}`];
    expect(await call("Account", customer, "balance"), customer).toBe(all * (DEPOSIT - PRICE));
    expect(await call("Account", customer, "statement"), customer).toEqual(
      Array(recorded).fill([DEPOSIT, -PRICE]).flat(),
    );
    expect(Object.values((await call("Show", show, "taken")) as object), show).toEqual(Array(all).fill("sold"));
    expect(await call("Show", show, "report"), show).toEqual([[customer, recorded]]);
    total.all += all;
    total.recorded += recorded;
  }
  expect(await call("Account", "box-office", "balance")).toBe(total.all * PRICE);
  expect(await call("Account", "box-office", "statement")).toEqual(Array(total.recorded).fill(PRICE));
  await stop();
}, 300_000);
