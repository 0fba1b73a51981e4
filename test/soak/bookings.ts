// Books seats, pays for them with tasks and moves money through attached processes, while these are killed, peers crash
// and two releases are deployed one process at a time. The booking example's unreliable provider runs in this process, and
// so outlives them. Clients retry with idempotency keys, so they know the outcome of every call, and at the end the objects,
// the provider's transfers and the consumer's journal must agree with them exactly. A failed run keeps its folder.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startProvider } from "../../examples/booking-provider.ts";
import { seededRandom } from "../../src/base/random.ts";
import type { AddressedEvent, Objects } from "../../src/index.ts";
import {
  type BookingClasses,
  type BookingEvent,
  classesOf,
  loadPackage,
  OPENING_BALANCE,
  PRICE,
  TICK_MS,
} from "./apps/booking-releases.ts";
import { BookingWorker, type MethodCall } from "./apps/booking-workers.ts";
import { sleep } from "./load.ts";
import { type Figures, runForMinutes, type TimedSoakOptions } from "./script.ts";

const WORKERS = 3;
const CLIENTS = 16;
const ACCOUNTS = 50;
const SEATS = 300;
/** Clients move on to the next show after this many holds were tried. */
const HOLDS_PER_SHOW = 400;
const LONGEST_HOLD_MS = 2_000;
/** Besides the provider's random faults, one card in ten is declined, and one is charged without any answer. */
const CARDS = ["declined", "silent", ...Array<string>(8).fill("visa")];
/** For the results that an order may get, in order: what the provider may have charged and refunded for it. */
const TRANSFERS: Record<string, readonly string[]> = {
  charged: [`${PRICE}`],
  declined: [""],
  "unanswered,voided": ["", `${PRICE},${-PRICE}`],
};
/** A call or a wait that takes longer than this fails the run. */
const STUCK_MS = 90_000;
/** The errors after which a client tries again. The last is that of an old release for an object that has migrated. */
const RETRIED = /^ERR_(GONE|TIMEOUT|UNKNOWN_OUTCOME|NOT_LEADER|PEER_DOWN|STOPPED)|written by version/;

/** What the clients were told. */
interface Told {
  readonly balances: Map<string, number>;
  readonly held: Set<string>;
  readonly ordered: Set<string>;
}

/** The provider's side of the payments. */
interface Provider {
  /** By order, the amounts that were charged and refunded. */
  readonly transfers: ReadonlyMap<string, readonly number[]>;
  stop(): Promise<void>;
}

async function bookings({ minutes, seed, dist }: TimedSoakOptions): Promise<Figures> {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-bookings-"));
  const paths = { directory: join(folder, "data"), journal: join(folder, "journal") };
  console.log(`running in ${folder}`);
  const counts: Record<string, number> = {};
  const count = (name: string) => {
    counts[name] = (counts[name] ?? 0) + 1;
  };
  const accounts = Array.from({ length: ACCOUNTS }, (_, at) => `account-${at}`);
  const told: Told = {
    balances: new Map(accounts.map((id) => [id, OPENING_BALANCE])),
    held: new Set(),
    ordered: new Set(),
  };
  const transfers = new Map<string, number[]>();
  const { url: providerUrl, stop } = await startProvider({
    onTransfer: (order, amount) => transfers.set(order, [...(transfers.get(order) ?? []), amount]),
    failureRate: 0.4,
    latencyMs: 300,
    random: seededRandom(seed + 1),
  });
  const route = seededRandom(seed);
  let release = 1;
  let keys = 0;
  let holds = 0;
  let slowestMs = 0;

  // The first worker evicts all the time.
  const start = (at: number) =>
    new BookingWorker({ ...paths, providerUrl, release, dist, cacheBytes: at === 0 ? 20_000 : 1 << 26 });
  const workers = Array.from({ length: WORKERS }, (_, at) => start(at));
  await Promise.all(workers.map((worker) => worker.started));
  const serving = new Set(workers);

  /** Sends a call to any worker until its outcome is known. @returns whether it took effect. */
  async function call(name: MethodCall["class"], id: string, method: string, ...given: unknown[]): Promise<boolean> {
    const request = { kind: "call", class: name, id, method, given, key: `key-${keys++}` } as const;
    const send = async () => {
      for (const since = performance.now(); ; await sleep(50)) {
        const worker = [...serving][Math.floor(route() * serving.size)];
        if (worker === undefined) continue;
        const reply = await inTime(worker.ask(request), JSON.stringify(request));
        slowestMs = Math.max(slowestMs, performance.now() - since);
        if (reply.error === undefined || reply.error.startsWith("Error: refused")) return reply;
        const reason = RETRIED.exec(reply.error)?.[0];
        assert(reason !== undefined && slowestMs < STUCK_MS, `${JSON.stringify(request)}: ${reply.error}`);
        count(`retries after "${reason}"`);
      }
    };
    const { result, error } = await send();
    count(error === undefined ? "calls that took effect" : "calls that were refused");
    if (error === undefined && route() < 0.05) {
      const again = await send();
      assert.deepEqual([again.result, again.error], [result, undefined], `the repetition of ${request.key} differs`);
      count("calls repeated after their answer");
    }
    return error === undefined;
  }

  function move(from: string, to: string, amount: number): void {
    told.balances.set(from, (told.balances.get(from) as number) - amount);
    told.balances.set(to, (told.balances.get(to) as number) + amount);
  }

  async function client(random: () => number): Promise<void> {
    const below = (limit: number) => Math.floor(random() * limit);
    for (; progress() < 1; await sleep(below(100))) {
      const [from, to] = [accounts[below(accounts.length)], accounts[below(accounts.length)]] as [string, string];
      if (random() < 0.4) {
        const amount = 1 + below(3_000);
        if (await call("Account", from, "pay", to, amount)) move(from, to, amount);
        continue;
      }
      const latest = Math.floor(holds / HOLDS_PER_SHOW);
      const show = `show-${random() < 0.9 ? latest : below(latest)}`;
      const [seat, ticket] = [below(SEATS), `ticket-${holds++}`];
      // Short holds make purchases race with their timers.
      if (!(await call("Show", show, "hold", seat, ticket, below(random() < 0.3 ? 50 : LONGEST_HOLD_MS)))) continue;
      told.held.add(ticket);
      if (random() < 0.5) continue;
      if (await call("Show", show, "buy", seat, ticket, CARDS[below(CARDS.length)])) told.ordered.add(ticket);
    }
  }

  async function replace(at: number, how: "kill" | "stop"): Promise<void> {
    const old = workers[at] as BookingWorker;
    serving.delete(old);
    await inTime(old[how](), "the end of a worker");
    const next = start(at);
    workers[at] = next;
    await inTime(next.started, "the start of a worker");
    serving.add(next);
  }

  async function faults(random: () => number): Promise<void> {
    while (progress() < 1) {
      await sleep(1_000 + random() * 6_000);
      if (release < 3 && progress() > release / 3) {
        release++;
        count("rolling deploys");
        for (let at = 0; at < WORKERS; at++) await replace(at, "stop").then(() => sleep(2_000));
        continue;
      }
      const replies = await Promise.all(workers.map((worker) => worker.ask({ kind: "is-owner" })));
      const owner = replies.findIndex(({ result }) => result);
      const choice = random();
      if (owner === -1) continue;
      if (choice < 0.3) {
        count("owners killed");
        await replace(owner, "kill");
      } else if (choice < 0.6) {
        count("other workers killed");
        await replace((owner + 1 + Math.floor(random() * (WORKERS - 1))) % WORKERS, "kill");
      } else if (choice < 0.65) {
        count("times that all were killed at once");
        await Promise.all(workers.map((_, at) => replace(at, "kill")));
      } else {
        const { error } = await (workers[owner] as BookingWorker).ask({
          kind: "crash-peer",
          peer: Math.floor(random() * 3),
        });
        assert.equal(error, undefined);
        count("peers crashed");
      }
    }
  }

  await call("Metronome", "only", "start");
  // The start does not count, since on a busy machine it could use up a short run.
  const began = performance.now();
  const progress = () => (performance.now() - began) / (minutes * 60_000);
  const clients = Array.from({ length: CLIENTS }, (_, at) => client(seededRandom(seed * 1_000 + at)));
  await Promise.all([...clients, faults(seededRandom(-seed))]);
  const figures = await audit(paths, told, { transfers, stop }, dist);
  await inTime(Promise.all(workers.map((worker) => worker.stop())), "the end of the workers");
  rmSync(folder, { recursive: true });
  return { ...counts, "slowest call with its retries, ms": Math.round(slowestMs), ...figures };
}

/** Attaches to the workers, waits for the last tasks, timers and events, and compares everything with what clients were told. */
async function audit(
  { directory, journal }: { directory: string; journal: string },
  told: Told,
  provider: Provider,
  dist: boolean,
) {
  const flotilla = await loadPackage(dist);
  await using app = await flotilla.open(classesOf(flotilla, 3), { directory, attach: true, runTimers: false });
  const { sold, figures } = await auditOrders(app, told, provider);
  const tickets: string[] = [];
  let emitted = 0;
  assert.deepEqual(await all(app.failedTimers()), [], "timers have failed");
  for (let after: string | undefined = ""; after !== undefined;) {
    const { ids, next } = await app.Show.list({ after });
    for (const id of ids) {
      await until(async () => (await all(app.Show.timers(id))).length === 0, `the timers of ${id}`);
      const report = await app.Show.get(id).report();
      tickets.push(...report.tickets);
      emitted += report.events;
    }
    after = next;
  }
  assert.deepEqual(new Set(tickets), sold, "the seats that are taken are not those that were paid for");
  // The clients' balances add up to what there was at the start.
  for (const [id, balance] of told.balances) assert.equal(await app.Account.get(id).balance(), balance, id);

  const before = await app.Metronome.get("only").report();
  const [timer] = await all(app.Metronome.timers("only"));
  const { began, ticks, early } = await app.Metronome.get("only").report();
  const passed = (Number(timer?.due) - began) / TICK_MS - 1;
  assert(before.ticks <= passed && passed <= ticks, `${passed} intervals have had ${ticks} calls`);
  assert.equal(early, 0, "the repeating timer ran early");

  const read = () => readFileSync(journal, "utf8").split("\n").slice(0, -1);
  await until(async () => read().some((line) => JSON.parse(line).position === emitted), "the consumer");
  const lines = read();
  const events = withoutRepetitions(lines);
  assert.equal(events.length, emitted);
  const late = replay(events, told, sold).sort((a, b) => a - b);
  return {
    ...figures,
    "holds expired": late.length,
    "their lateness in ms: median, p99, most": [0.5, 0.99, 1]
      .map((p) => late[Math.ceil(p * late.length) - 1])
      .join(", "),
    "calls of the repeating timer": ticks,
    "events consumed": emitted,
    "events consumed again": lines.length - emitted,
  };
}

/** Checks that no task is left, that each result was delivered once, and that exactly the confirmed orders are charged, once. */
async function auditOrders(app: Objects<BookingClasses>, { ordered }: Told, provider: Provider) {
  // An empty queue has no values.
  const hasTasks = async () =>
    (await app.metrics()).find(({ name }) => name === "flotilla_tasks_pending")?.values.length !== 0;
  // A callback may enqueue a void, but that enqueues nothing.
  for (const queue of ["charges", "voids"]) {
    await until(async () => !(await hasTasks()), `the ${queue}`);
    for (const id of ordered) {
      await until(async () => (await all(app.Order.timers(id))).length === 0, `the callbacks of ${id}`);
    }
  }
  assert(!(await hasTasks()), "tasks are left");
  assert.deepEqual(await all(app.failedTasks()), [], "tasks have failed");
  // A stalled charge may still be on its way.
  await provider.stop();

  const stored = new Set<string>();
  for (let after: string | undefined = ""; after !== undefined;) {
    const { ids, next } = await app.Order.list({ after });
    for (const id of ids) stored.add(id);
    after = next;
  }
  assert.deepEqual(stored, ordered, "the orders are not those that were acknowledged");
  for (const id of provider.transfers.keys()) assert(ordered.has(id), `${id} was charged without an order`);
  const sold = new Set<string>();
  const figures: Record<string, number> = { orders: ordered.size };
  for (const id of ordered) {
    const results = (await app.Order.get(id).report()).join();
    const transfers = provider.transfers.get(id)?.join() ?? "";
    assert(
      TRANSFERS[results]?.includes(transfers),
      `${id} has the results [${results}] and the transfers [${transfers}]`,
    );
    if (results === "charged") sold.add(id);
    const name = `orders ${results}, transfers [${transfers}]`;
    figures[name] = (figures[name] ?? 0) + 1;
  }
  return { sold, figures };
}

/** The events of the journal. A consumer may go back to an earlier position, but never skip one. */
function withoutRepetitions(lines: readonly string[]): AddressedEvent<BookingEvent>[] {
  const events: AddressedEvent<BookingEvent>[] = [];
  for (const line of lines) {
    const event = JSON.parse(line) as AddressedEvent<BookingEvent>;
    if (event.position === events.length + 1) events.push(event);
    else assert.deepEqual(event, events[event.position - 1], `after event ${events.length} the consumer saw ${line}`);
  }
  return events;
}

/** Checks that each hold was of a free seat, and expired, was sold or was released exactly once. @returns how late each timer was. */
function replay(events: readonly AddressedEvent<BookingEvent>[], told: Told, sold: ReadonlySet<string>): number[] {
  const seats = new Map<string, BookingEvent>();
  const unseen = new Set(told.held);
  const late: number[] = [];
  for (const { id, event, position } of events) {
    const seat = `${id}/${event.seat}`;
    const last = seats.get(seat);
    const problem = `event ${position}, ${JSON.stringify(event)}, follows ${JSON.stringify(last)} in ${id}`;
    const { type, ticket } = event;
    const isOrdered = told.ordered.has(ticket);
    if (type === "held")
      assert(["expired", "released"].includes(last?.type ?? "expired") && unseen.delete(ticket), problem);
    else if (last?.ticket !== ticket) assert.fail(problem);
    else if (last.type === "held") assert.equal(type, isOrdered ? "ordered" : "expired", problem);
    else assert(last.type === "ordered" && type === (sold.has(ticket) ? "sold" : "released"), problem);
    if (event.lateMs !== undefined) late.push(event.lateMs);
    assert((event.lateMs ?? 0) >= 0, problem);
    seats.set(seat, event);
  }
  assert.deepEqual([...unseen], [], "holds were acknowledged, and are missing");
  assert.equal(late.length, told.held.size - told.ordered.size, "not each hold that was left has expired");
  return late;
}

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list: Item[] = [];
  for await (const item of items) list.push(item);
  return list;
}

async function until(isDone: () => Promise<boolean>, what: string): Promise<void> {
  for (const since = performance.now(); !(await isDone()); await sleep(500)) {
    assert(performance.now() - since < STUCK_MS, `waited ${STUCK_MS} ms for ${what}`);
  }
}

function inTime<Result>(promise: Promise<Result>, what: string): Promise<Result> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`waited ${STUCK_MS} ms for ${what}`)), STUCK_MS);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

await runForMinutes(import.meta, 20, bookings);
