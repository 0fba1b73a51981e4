import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Replicated } from "../../../src/services/object/api/replicate-handle.ts";
import { replicate } from "../../../src/services/object/replicate.ts";
import Stock from "./fixtures/stock.ts";

const STOCK = new URL("./fixtures/stock.ts", import.meta.url);

describe.each([
  ["its class", Stock],
  ["its module", STOCK],
])("a replicated object that is given by %s", (_, source) => {
  let stock: Replicated<typeof Stock>;
  beforeAll(async () => {
    stock = await replicate<typeof Stock>(source);
  });
  afterAll(() => stock.stop());

  test("has the methods of its class, which resolve with what they return", async () => {
    expect(await stock.object.receive("bolt", 10)).toBe(10);
    expect(await stock.object.count("bolt")).toBe(10);
    expect(await stock.object.all()).toEqual(new Map([["bolt", 10]]));
    expect("then" in stock.object).toBe(false);
  });

  test("rejects with what a method throws, and keeps nothing of that call", async () => {
    await stock.object.receive("nut", 1);
    const before = await stock.object.all();
    const error = await stock.object.ship("bolt", 100).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(Error);
    expect(error).toMatchObject({ name: "SoldOut", message: "there are 10 of bolt", item: "bolt", left: 10 });
    expect([...(await stock.object.all())]).toEqual([...before]);
  });

  test("resolves with what was there when the method returned, whatever later calls do", async () => {
    const logs = await Promise.all(Array.from({ length: 500 }, (_, at) => stock.object.note(`line ${at}`)));
    expect(logs.map(({ length }) => length)).toEqual(Array.from({ length: 500 }, (_, at) => at + 1));
  });

  test("takes and returns the values that a field may hold", async () => {
    const values = [
      new Map<unknown, unknown>([["a", new Set([1, 2n ** 80n])]]),
      new Date(7),
      new Float64Array([1.5]),
      new Uint8Array([1]),
      { "\0": "Map", of: [] },
      2n,
      undefined,
      null,
      [{ deep: [new Map()] }],
    ];
    expect(await stock.object.echo(...values)).toEqual(values);
  });

  test.each([
    [() => stock.object.echo(1, { x: [new URL("a:b")] }), "echo: arguments[1].x[0]: an instance of URL cannot be"],
    [() => stock.object.nothing(), "nothing(): a function cannot be"],
    [() => stock.object.later(), "later() returned a promise: a method must finish its work before it returns"],
    [() => stock.object.touch(), "a method that is listed in `reads` must not change the state"],
    [() => stock.object.echo("x".repeat(2 << 20)), "expected at most 1048576; raise maxCommandBytes"],
    [() => stock.with({ timeoutMs: -1 }).count("bolt"), "timeoutMs: expected a number of milliseconds"],
  ])("says what is wrong: %s", async (call, message) => {
    await expect(call()).rejects.toThrow(message);
  });

  test("survives the loss of its leader, and applies each call once", async () => {
    const calls = Array.from({ length: 200 }, () => stock.object.receive("screw", 1));
    await (await stock.supervisor.leader()).crash();
    expect((await Promise.all(calls)).at(-1)).toBe(200);
    expect(await stock.object.count("screw")).toBe(200);
  });

  test("commits calls that are made together in one entry, and none for calls that change nothing", async () => {
    const { object, supervisor } = stock;
    const entries = async () => (await supervisor.session().read({ ask: "events" })).index;
    // A stalled thread ends its batch early, and an election adds an entry. Either needs another attempt.
    let added = 0;
    for (let attempt = 0; attempt < 20 && added !== 1; attempt++) {
      const pin = `pin ${attempt}`;
      const before = await entries();
      const ended = await Promise.allSettled([object.receive(pin, 1), object.ship(pin, 2), object.receive(pin, 1)]);
      expect(ended).toMatchObject([{ value: 1 }, { reason: { name: "SoldOut" } }, { value: 2 }]);
      await Promise.all([object.receive(pin, 0), object.echo(1)]);
      added = (await entries()) - before;
    }
    expect(added).toBe(1);
  });

  test("without a majority releases nothing that is not committed, and still answers local reads", async () => {
    const { object, supervisor } = stock;
    await object.receive("nail", 1);
    await supervisor.faults.partition(["p1"], ["p2"], ["p3"]);
    const abort = new AbortController();
    const doubtful = stock.with({ signal: abort.signal, timeoutMs: 60_000 }).receive("nail", 10);
    expect(await stock.with({ consistency: "local", timeoutMs: 60_000 }).count("nail")).toBe(1);
    await expect(stock.with({ timeoutMs: 50 }).count("nail")).rejects.toMatchObject({ outcome: "not-applied" });
    await expect(stock.with({ timeoutMs: 50 }).receive("nail", 100)).rejects.toMatchObject({ outcome: "not-applied" });
    abort.abort();
    await expect(doubtful).rejects.toMatchObject({ code: "ERR_UNKNOWN_OUTCOME" });
    await supervisor.faults.heal();
    expect([1, 11]).toContain(await stock.with({ timeoutMs: 60_000 }).count("nail"));
  });

  test("takes options for a call", async () => {
    expect(await stock.with({ consistency: "local" }).count("screw")).toBe(200);
    const signal = AbortSignal.abort();
    await expect(stock.with({ signal }).receive("bolt", 1)).rejects.toMatchObject({ code: "ERR_ABORTED" });
  });
});

test("delivers events once and in order, across a crash of the leader", async () => {
  const stock = await replicate<typeof Stock>(STOCK);
  onTestFinished(() => stock.stop());
  const heard: unknown[] = [];
  const reading = (async () => {
    for await (const { event, position } of stock.events({ after: 0 })) {
      heard.push([event.low, position]);
      if (event.low === "item 29") break;
    }
  })();
  for (let at = 0; at < 30; at++) {
    await stock.object.receive(`item ${at}`, 2);
    await stock.object.ship(`item ${at}`, 1);
    if (at === 10) await (await stock.supervisor.leader()).crash();
  }
  await reading;
  expect(heard).toEqual(Array.from({ length: 30 }, (_, at) => [`item ${at}`, at + 1]));
});

test("resumes the events after a position after a restart of the app", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flotilla-object-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const start = async () => {
    const stock = await replicate<typeof Stock>(STOCK, { directory });
    onTestFinished(() => stock.supervisor.stop());
    return stock;
  };
  const take = async (stock: Replicated<typeof Stock>, count: number, after: number) => {
    const heard: unknown[] = [];
    for await (const { event, position } of stock.events({ after })) {
      if (heard.push([event.low, position]) === count) break;
    }
    return heard;
  };
  const before = await start();
  await before.object.receive("a", 10);
  for (let left = 10; left > 0; left--) await before.object.ship("a", 1);
  expect(await take(before, 1, 0)).toEqual([["a", 1]]);
  await expect(before.events({ after: 3 }).next()).rejects.toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
  await before.stop();
  const after = await start();
  const rest = take(after, 2, 1);
  await after.object.receive("b", 1);
  await after.object.ship("b", 1);
  expect(await rest).toEqual([
    ["a", 2],
    ["b", 3],
  ]);
});

test.each([
  ["a function", "items = [1, { f: () => 1 }];", "items[1].f: a function cannot be a part of a replicated object"],
  ["an instance", "url = new URL('a:b');", "url: an instance of URL cannot be"],
  ["a private field", "#total = 0;", "the private field #total of Flawed cannot be stored"],
  ["a method `then`", "then() {}", "a method named `then` would make the object a thenable"],
  ["a read that is no method", "static reads = ['cuont'];", "reads: there is no method 'cuont'"],
])("refuses a class with %s", async (_, body, message) => {
  const source = `export default class Flawed { ${body} }`;
  const started = replicate(`data:text/javascript,${encodeURIComponent(source)}`, { peers: 1 });
  await expect(started).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
    message: expect.stringContaining(message),
  });
});

test("stop() finishes the calls that were made before, also without a directory", async () => {
  const stock = await replicate<typeof Stock>(STOCK);
  const calls = [1, 2, 3].map((count) => stock.object.receive("bolt", count));
  await stock.stop();
  expect(await Promise.all(calls)).toEqual([1, 3, 6]);
});

test("calls fail once the supervisor has been stopped", async () => {
  const stock = await replicate(Stock, { peers: 1 });
  await stock.supervisor.stop();
  await expect(stock.object.count("bolt")).rejects.toMatchObject({ code: "ERR_STOPPED" });
  await expect(stock.object.receive("bolt", 1)).rejects.toMatchObject({ code: "ERR_STOPPED" });
});

test("calls beyond maxPendingBytes are refused, and the others go on", async () => {
  await using stock = await replicate(Stock, { peers: 1, maxCommandBytes: 1_000, maxPendingBytes: 10_000 });
  const ended = await Promise.allSettled(Array.from({ length: 100 }, () => stock.object.receive("bolt", 1)));
  expect(ended.at(-1)).toMatchObject({ reason: { code: "ERR_OVERLOADED", outcome: "not-applied" } });
  expect(await stock.object.count("bolt")).toBe(ended.filter(({ status }) => status === "fulfilled").length);
});

test("a reader of events that begins during an overload starts right after the waiting calls", async () => {
  await using stock = await replicate(Stock, { peers: 1, maxCommandBytes: 1_000, maxPendingBytes: 10_000 });
  await stock.object.receive("early", 1);
  const burst = Promise.allSettled([
    stock.object.ship("early", 1),
    ...Array.from({ length: 100 }, () => stock.object.receive("bolt", 1)),
  ]);
  const events = stock.events();
  const first = events.next();
  expect((await burst).at(-1)).toMatchObject({ reason: { code: "ERR_OVERLOADED" } });
  await stock.object.ship("bolt", await stock.object.count("bolt"));
  expect((await first).value?.event.low).toBe("bolt");
  await events.return();
});

test("a loop of reads lets timers run", async () => {
  await using stock = await replicate(Stock, { peers: 1 });
  setTimeout(() => stock.object.receive("bolt", 1), 1);
  while ((await stock.object.count("bolt")) === 0);
  expect(await stock.object.count("bolt")).toBe(1);
});

test("a second replicate of a directory replaces an object that was given by its class, and no other", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flotilla-object-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const options = { directory, peers: 1 };
  const first = await replicate(Stock, options);
  const made = first.object.receive("bolt", 1);
  class Reloaded extends Stock {}
  const [second, third] = await Promise.all([replicate(Reloaded, options), replicate(Reloaded, options)]);
  expect([await made, await third.object.receive("bolt", 1)]).toEqual([1, 2]);
  for (const replaced of [first, second]) {
    expect(await replaced.object.count("bolt")).toBe(2);
    expect(replaced.supervisor).toBe(third.supervisor);
  }
  await expect(replicate(STOCK, options)).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
  await third.stop();
  await using _byModule = await replicate(STOCK, options);
  await expect(replicate(Stock, options)).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
});

test.each([null, 5])("refuses %s in the place of the options", async (options) => {
  const started = replicate(class {}, options as never);
  await expect(started).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
});

test("`events` copies its options, and without `after` reports the call that follows the first `next()`", async () => {
  class Bell {
    *ring(number: number) {
      yield number;
    }
  }
  await using bell = await replicate(Bell);
  for (let number = 1; number < 20; number += 2) {
    const options: { after?: number } = {};
    const events = bell.events(options);
    options.after = 1_000;
    const first = events.next();
    await bell.object.ring(number);
    await bell.object.ring(number + 1);
    expect((await first).value?.event).toBe(number);
    await events.return();
  }
});
