import { afterAll, beforeAll, expect, test } from "vitest";
import { enqueue, type Objects, open } from "../../../src/index.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { Account, Alarm, all } from "./fixtures/classes.ts";

// One quick case of each feature, on one cluster of real peers. The slow files beside this one have the details.

class Order {
  static indexes = { byStatus: ["status"], byEmail: { fields: ["email"], unique: true } } as const;
  static reads = ["receipt"] as const;
  status = "new";
  email: string | null = null;
  charged: unknown = undefined;

  register(email: string): void {
    this.email = email;
  }

  pay(amount: number): void {
    enqueue("charge", amount, { onSuccess: [this, "paid"] });
  }

  paid(result: unknown): void {
    this.status = "paid";
    this.charged = result;
  }

  receipt(): unknown {
    return this.charged;
  }
}

const classes = { Account, Alarm, Order };
let app: Objects<typeof classes>;

beforeAll(async () => {
  app = await open(classes, { peers: 3 });
});
afterAll(() => app.stop());

test("a transaction changes all of its objects, or none", async () => {
  const [from, to] = [app.Account.get("from"), app.Account.get("to")];
  await from.add(10);
  await from.transfer("to", 4);
  await expect(from.transfer("to", 7)).rejects.toThrow("overdrawn");
  expect([await from.total(), await to.total()]).toEqual([6, 4]);
});

test("an index finds objects, and a unique one refuses a duplicate", async () => {
  await Promise.all(["a", "b"].map((id) => app.Order.get(id).register(`${id}@`)));
  await expect(app.Order.get("b").register("a@")).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
  expect((await app.Order.find("byEmail", { where: ["b@"] })).items).toMatchObject([{ id: "b" }]);
  expect(await app.Order.count("byStatus", { where: ["new"] })).toBe(2);
  expect(await app.Order.groups("byEmail", { by: ["status"] })).toEqual([{ key: ["new"], count: 2 }]);
});

test("a timer runs once, and is then removed", async () => {
  await app.Alarm.get("alarm").set({ in: 10 }, "pay rung");
  await expect.poll(() => app.Account.get("rung").total()).toBe(1);
  expect(await all(app.Alarm.timers("alarm"))).toEqual([]);
});

test("a task reaches a worker, and its result reaches the object", async () => {
  const worker = await app.work("charge", (amount: number) => `charged ${amount}`);
  await app.Order.get("due").pay(5);
  await expect.poll(() => app.Order.get("due").receipt()).toBe("charged 5");
  await worker.stop();
});

test("a subscriber gets the events of committed calls, in order", async () => {
  const account = app.Account.get("watched");
  const events = app.Account.events("watched");
  await account.add(1);
  await expect(account.add(-5)).rejects.toThrow("overdrawn");
  await account.add(2);
  const [first, second] = [await events.next(), await events.next()];
  expect([first.value?.event, second.value?.event]).toEqual([{ amount: 1 }, { amount: 2 }]);
  await events.return?.();
});

test("a patch changes a field and its index", async () => {
  await app.Order.get("mistyped").register("wrong@");
  await app.Order.patch("mistyped", [{ path: ["email"], before: "wrong@", after: "right@" }]);
  expect((await app.Order.find("byEmail", { where: ["right@"] })).items).toMatchObject([{ id: "mistyped" }]);
});

test("a repeated call with an idempotency key runs once", async () => {
  for (let call = 0; call < 2; call++) await app.Account.get("keyed", { idempotencyKey: "deposit" }).add(3);
  expect(await app.Account.get("keyed").total()).toBe(3);
});

test("the failed tasks of a queue are retried together", async () => {
  const [attempted, sent] = [new Set<string>(), new Set<string>()];
  const worker = await app.work("mail", (to: string) => {
    if (attempted.has(to)) return void sent.add(to);
    attempted.add(to);
    throw new Error("the mail server is down");
  });
  for (const to of ["a", "b"]) await app.enqueue("mail", to, { retry: { attempts: 1 } });
  let retried = 0;
  await expect.poll(async () => (retried += await app.retryTasks({ queue: "mail", state: "failed" }))).toBe(2);
  await expect.poll(() => sent).toEqual(new Set(["a", "b"]));
  await worker.stop();
});

test("the activity has the calls of an app that was stopped", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  const deploy = async () => {
    await using next = await open({ Account }, options);
    const earlier = await next.activity();
    await next.Account.get("a").add(1);
    return earlier;
  };
  // A stop gives up after a second, which a busy machine may need.
  await expect.poll(deploy).toMatchObject([{ kind: "call", name: "Account.add", failed: 0 }]);
});
