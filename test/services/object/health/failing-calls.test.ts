import { expect, test } from "vitest";
import { type Health, type RaftError, RaftError as Refusal } from "../../../../src/index.ts";
import { dashboard } from "../../../../src/services/dashboard/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { senderOf, visit } from "../../dashboard/visitor.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { numbers } from "../work/common.ts";

const MINUTE_MS = 60_000;
const PAGE = "/activity?kind=call&name=Account.pay";

let behave: (account: Account) => unknown = () => {};

class Account {
  static indexes = { byEmail: { fields: ["email"], unique: true } };
  email: string | null = null;
  pay(_note?: unknown): void {
    behave(this);
  }
  claim(email: string): void {
    this.email = email;
  }
}

const throwing = (thrown: unknown) => () => {
  throw thrown;
};
const bug = throwing(new TypeError("total is not a function"));
const noFunds = throwing(new Error("no funds"));
const codesOf = ({ problems }: Health) => problems.map(({ code }) => code).join();

async function openBank() {
  const warnings: { message: string; error?: RaftError; repeats?: number }[] = [];
  const warn = (message: string, fields?: object) => void warnings.push({ message, ...fields });
  const logger = { debug() {}, info() {}, warn, error() {} };
  const app = await openInMemory({ Account }, { logger, now: new Date("2027-03-01T10:00:10Z") });
  const pay = async (count: number, how: typeof behave = () => {}, note?: unknown) => {
    behave = how;
    await Promise.allSettled(numbers(count).map((id) => app.Account.get(`${id}`).pay(note)));
  };
  const after = async (minutes: number) => {
    await app.clock.advance(minutes * MINUTE_MS);
    return codesOf(await app.health());
  };
  return { app, warnings, pay, after, [Symbol.asyncDispose]: () => app.stop() };
}

const recurse = (): number => recurse() + 1;

test.each<[string, typeof behave, unknown?]>([
  ["a TypeError", bug],
  ["a ReferenceError", throwing(new ReferenceError("total is not defined"))],
  ["a stack overflow", recurse],
  ["an invalid date", () => new Date(Number.NaN).toISOString()],
  ["a value that cannot be stored", (account) => Object.assign(account, { email: () => {} })],
  ["an argument that cannot be copied", () => {}, () => {}],
  ["a limit", throwing(new Refusal("ERR_LIMIT_EXCEEDED", "too large"))],
])("%s in each call is a warning, and is logged once and then counted", async (_name, how, note) => {
  await using bank = await openBank();
  await bank.pay(20, how, note);
  const message = "20 of the last 20 calls of Account.pay() have failed";
  expect(await bank.app.health()).toMatchObject({
    status: "warning",
    problems: [{ code: "method-failing", method: "Account.pay", message }],
  });
  await bank.after(1);
  expect(bank.warnings).toMatchObject([{ error: { cause: expect.any(Error) } }, { repeats: 19 }]);
});

test.each<[string, typeof behave]>([
  ["an Error", noFunds],
  ["a string", throwing("no funds")],
  ["a RangeError", throwing(new RangeError("Invalid amount"))],
  ["a validation error", throwing(Object.assign(new TypeError("expected a number"), { name: "StructError" }))],
  ["a taken key", (account) => Object.assign(account, { email: "ada@example.com" })],
])("%s in each call is an ordinary day", async (_name, how) => {
  await using bank = await openBank();
  await bank.app.Account.get("ada").claim("ada@example.com");
  await bank.pay(100, how);
  expect(await bank.after(1)).toBe("");
  expect(bank.warnings).toEqual([]);
  expect((await bank.app.recentCalls("Account.pay")).errors).toMatchObject([{ count: 100, isFault: false }]);
});

test("a bug in some calls is no outage, and one behind many refusals is named", async () => {
  await using bank = await openBank();
  await bank.pay(30);
  await bank.pay(30, bug);
  expect(await bank.after(1)).toBe("");
  await bank.pay(100, noFunds);
  await bank.pay(5, bug);
  expect(await bank.after(1)).toBe("");
  await bank.pay(30, noFunds);
  await bank.pay(30, bug);
  expect((await bank.app.health()).problems[0]?.advice).toMatch(/TypeError: total is not a function$/);
});

test("the warning ends when calls succeed, or when the failures are old", async () => {
  await using bank = await openBank();
  await bank.pay(300, bug);
  expect(await bank.after(1)).toBe("method-failing");
  await bank.pay(3);
  expect(await bank.after(1)).toBe("");
  await bank.pay(300, bug);
  expect([await bank.after(4), await bank.after(2)]).toEqual(["method-failing", ""]);
});

test("the warning of a quiet method lasts between its calls", async () => {
  await using bank = await openBank();
  const seen: string[] = [];
  for (const _ of numbers(4)) {
    await bank.pay(1, bug);
    seen.push(await bank.after(12));
  }
  expect(seen).toEqual(["", "", "method-failing", "method-failing"]);
  expect(await bank.after(15)).toBe("");
});

test("the overview leads to the method's errors, until an erasure or a purge", async () => {
  await using bank = await openBank();
  const send = senderOf(dashboard(bank.app));
  const fail = () => bank.pay(20, throwing(new TypeError("<i>Ada</i> has no total")));
  await fail();
  const page = await (await visit(send, "/")).click("Show activity");
  expect(page.text).toMatch(/The method ran.*Its callers waited.*<i>Ada<\/i> has no total.*this process's memory/s);
  expect(page.html).not.toContain("<i>Ada");
  // The failures share their batch with the erasure.
  await Promise.all([fail(), bank.app.Account.erase("another")]);
  expect((await visit(send, PAGE)).text + (await visit(send, "/")).text).not.toContain("Ada");
  await fail();
  expect((await visit(send, PAGE)).text).toContain("Ada");
  await bank.app.purge();
  expect((await visit(send, PAGE)).text).not.toContain("Ada");
});

test("an erasure in another process drops the errors", async () => {
  const cluster = new MemoryCluster();
  await using one = await cluster.openMany({ Account }, { runTimers: false });
  await using other = await cluster.openMany({ Account });
  behave = noFunds;
  await expect(one.Account.get("ada").pay()).rejects.toThrow("no funds");
  expect((await one.recentCalls("Account.pay")).errors).toHaveLength(1);
  await other.Account.erase("ada");
  expect((await one.recentCalls("Account.pay")).errors).toEqual([]);
});

test("a slow method adds to the wait of another, and not to its run time", async () => {
  await using bank = await openBank();
  const { app } = bank;
  const account = app.Account.get("ada");
  behave = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30);
  for (const at of numbers(9)) await Promise.all([account.pay(), account.claim(`${at}`)]);
  await bank.after(2);
  const [slow, quick] = [await app.recentCalls("Account.pay"), await app.recentCalls("Account.claim")];
  expect(Math.min(slow.ran?.p50Ms ?? 0, quick.waited?.p50Ms ?? 0)).toBeGreaterThan(24);
  expect(quick.ran?.p50Ms).toBeLessThan(slow.ran?.p50Ms as number);
  await bank.after(60);
  expect(await app.recentCalls("Account.pay")).toEqual({ waited: undefined, ran: undefined, errors: [] });
});
