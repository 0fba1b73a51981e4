import { format } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { schedule } from "../../../../src/index.ts";
import { FailureLog } from "../../../../src/services/object/serving/failure-log.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";

let requests = 0;

function callProvider(): never {
  requests++;
  throw new Error(`the provider has answered 503 to request req_${requests}`);
}

class Member {
  plan() {
    schedule(this, "bill", { in: 0 });
  }
  bill() {
    callProvider();
  }
  *greet() {
    yield "hello";
  }
}

/** A logger that prints as `console` does. */
function newLog() {
  const lines: string[] = [];
  const warn = (message: string, fields?: object) => void lines.push(format(message, fields));
  const total = () => lines.reduce((sum, line) => sum + Number(/^(\d+) more failure/.exec(line)?.[1] ?? 1), 0);
  return { lines, total, logger: { debug() {}, info() {}, warn, error: warn } };
}

test.each(["tasks", "timers"])(
  "a minute of failing %s logs one stack, and counts every other failure",
  async (kind) => {
    const { lines, total, logger } = newLog();
    const app = await openInMemory({ Member }, { logger });
    requests = 0;
    await app.work("bill", callProvider);
    const add = (id: string) => (kind === "tasks" ? app.enqueue("bill", id) : app.Member.get(id).plan());
    await Promise.all(Array.from({ length: 20 }, (_, at) => add(String(at))));
    await app.clock.advance(59_000);
    expect(lines).toHaveLength(1);
    await app.stop();
    expect(requests).toBeGreaterThan(60);
    expect([lines.length, total()]).toEqual([2, requests]);
    expect(lines.join().match(/at callProvider/g)).toHaveLength(1);
  },
);

test("advancing the virtual clock logs the count that is due", async () => {
  const { lines, logger } = newLog();
  await using app = await openInMemory({ Member }, { logger });
  await app.work("bill", callProvider);
  for (const id of [1, 2, 3]) await app.enqueue("bill", id, { retry: { attempts: 1 } });
  await app.clock.advance(60_000);
  expect(lines).toEqual([expect.stringMatching(/^attempt 1/), expect.stringMatching(/^2 more failures/)]);
});

test("each consumer's failures are counted by themselves", async () => {
  const { lines, total, logger } = newLog();
  const app = await openInMemory({ Member }, { logger });
  await app.Member.get("1").greet();
  const calls = { mail: 0, sms: 0 };
  for (const name of ["mail", "sms"] as const) await app.consume(name, () => ++calls[name] > 2 || callProvider());
  await app.clock.idle();
  await app.stop();
  expect([lines.length, total()]).toEqual([4, 4]);
  expect(lines.slice(2)).toEqual(Array(2).fill(expect.stringMatching(/^1 more failure .* failed on event 1/)));
});

function newFailureLog() {
  const log = newLog();
  const clock = { time: 0, wall: () => clock.time };
  const failures = new FailureLog(log.logger, clock);
  onTestFinished(() => failures.stop());
  const fail = (text: string, source = "queue a") =>
    failures.add(new RaftError("ERR_MACHINE_THREW", text), { source, text });
  return { ...log, clock, failures, fail };
}

test("the last count of an outage follows within a minute, and the next outage is logged in full", () => {
  const { lines, clock, failures, fail } = newFailureLog();
  const timers = () => process.getActiveResourcesInfo().filter((type) => type === "Timeout").length;
  const before = timers();
  for (const text of ["no order 1", "no order 2", "no order 3", "no route"]) fail(text);
  expect([lines.length, timers()]).toEqual([2, before]);
  clock.time += 60_000;
  failures.flushIfDue();
  expect(lines[2]).toMatch(/^2 more failures of the same kind; the latest: no order 3.*repeats: 2/s);
  clock.time += 600_000;
  fail("no order 4");
  expect(lines[3]).toMatch(/^no order 4/);
});

test("errors that are all different are counted too, and do not hide the first one of another source", () => {
  const { lines, total, failures, fail } = newFailureLog();
  const wordOf = (at: number) => String(at).replace(/\d/g, (digit) => "ghijklmnop"[Number(digit)] as string);
  for (let at = 0; at < 1_000; at++) fail(`no user ${wordOf(at)}`);
  fail("no route", "queue b");
  expect(lines.at(-1)).toMatch(/^no route/);
  for (let at = 0; at < 1_000; at++) fail("no route", `queue ${at}`);
  failures.stop();
  expect(lines.length).toBeLessThan(210);
  expect(total()).toBe(2_001);
});

test("without a logger, the first failure and the count are warnings of the process", async () => {
  const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const app = await openInMemory({ Member });
  await Promise.all(["1", "2", "3"].map((id) => app.Member.get(id).plan()));
  await app.clock.advance(0);
  await app.stop();
  expect(emitWarning.mock.calls).toMatchObject([
    [expect.not.stringContaining("callProvider"), { detail: expect.stringContaining("at callProvider") }],
    [expect.stringMatching(/^2 more failures/), { code: "ERR_MACHINE_THREW" }],
  ]);
});
