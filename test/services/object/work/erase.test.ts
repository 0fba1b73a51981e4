import { expect, test, vi } from "vitest";
import { cancelTask, enqueue, eraseObject, objectOf, schedule } from "../../../../src/index.ts";
import { originPrefix } from "../../../../src/services/object/store/keys.ts";
import {
  COMMIT,
  type Effect,
  STORE_FORMAT,
  TASK,
  UPGRADE_STEP,
} from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { HOUR_MS, numbers, ONCE, PATIENT, Patient, QUIET, unavailable } from "./common.ts";

const REFUSED = { code: "ERR_HAS_TASKS", outcome: "not-applied" };
const FIVE = { origin: { class: "Patient", id: "5" } };

class Customer {
  plan(): void {
    schedule(this as Customer, "mail", { in: HOUR_MS });
  }
  mail(): string {
    return enqueue("mail", 1);
  }
  close(...cancelled: string[]): void {
    for (const key of cancelled) cancelTask("mail", key);
    eraseObject(this);
  }
  closeLater(): void {
    schedule(this as Customer, "close", { in: HOUR_MS });
  }
  /** @returns the ids of those that were refused. */
  closeOthers(ids: string[]): string[] {
    return ids.filter((id) => {
      try {
        eraseObject(objectOf(Customer, id));
        return false;
      } catch {
        return true;
      }
    });
  }
  leave(): void {
    enqueue("refund", 1);
    eraseObject(this);
  }
}

test.each([
  ["delayed", { in: HOUR_MS }, () => {}, "waiting"],
  ["failed", ONCE, unavailable, "failed"],
  ["running", { group: "g" }, () => new Promise(() => {}), "running"],
])("a %s task refuses the erasure until it is cancelled", async (_name, options, handler, state) => {
  await using app = await openInMemory({ Patient }, QUIET);
  await app.Patient.get("5").failWith("none");
  await app.Patient.get("5").send("sms", [1], options);
  await app.Patient.get("55").send("other", [1]);
  await app.work("sms", handler, { stopMs: 0 });
  await expect.poll(() => all(app.listTasks(FIVE)), PATIENT).toMatchObject([{ state }]);
  const message = expect.stringContaining('app.cancelTasks({ origin: { class: "Patient", id: "5" } })');
  await expect(app.Patient.erase("5")).rejects.toMatchObject({ ...REFUSED, message });
  expect(await app.Patient.exists("5")).toBe(true);
  await app.cancelTasks(FIVE);
  expect(await app.Patient.erase("5")).toBe(true);
});

test("the tasks of a deleted object count until they have finished", async () => {
  await using app = await openInMemory({ Customer });
  await app.Customer.get("a").leave();
  await expect(app.Customer.erase("a")).rejects.toMatchObject(REFUSED);
  await app.work("refund", () => {});
  await app.clock.idle();
  expect(await app.Customer.erase("a")).toBe(false);
});

test("eraseObject refuses the tasks of earlier calls, except those that its call has cancelled", async () => {
  await using app = await openInMemory({ Customer });
  const customer = app.Customer.get("a");
  await customer.plan();
  const refused = { ...REFUSED, message: expect.stringMatching(/^eraseObject: .*'mail'/) };
  const [first, second] = await Promise.all([
    customer.mail(),
    customer.mail(),
    expect(customer.close()).rejects.toMatchObject(refused),
  ]);
  await expect(customer.close(first, first)).rejects.toMatchObject(refused);
  await expect(customer.close(second, "unknown")).rejects.toMatchObject(refused);
  expect([await app.Customer.exists("a"), (await all(app.listTasks())).length]).toEqual([true, 2]);
  await customer.close(first, second);
  expect([await app.Customer.exists("a"), await all(app.listTasks())]).toEqual([false, []]);
});

test.each([true, false])("a method may catch the refusal of eraseObject (answers at once: %s)", async (atOnce) => {
  await using app = await new MemoryCluster().openMany({ Customer }, { answersAtOnce: atOnce });
  const ids = numbers(8).map(String);
  for (const id of ids) await app.Customer.get(id).plan();
  await app.Customer.get("5").mail();
  expect(await app.Customer.get("office").closeOthers(ids)).toEqual(["5"]);
  expect((await app.Customer.list()).ids).toEqual(["5"]);
});

test("erasures that each enqueue a task share their commits", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Customer }, { answersAtOnce: true });
  const customers = numbers(20).map((id) => app.Customer.get(String(id)));
  await Promise.all(customers.map((customer) => customer.plan()));
  const propose = vi.spyOn(cluster.store, "propose");
  await Promise.all(customers.map((customer) => customer.leave()));
  expect(propose.mock.calls.length).toBeLessThan(10);
});

test("a timer that erases its object is retried until the task of an earlier timer has ended", async () => {
  await using app = await openInMemory({ Customer }, QUIET);
  await app.Customer.get("a").plan();
  await app.Customer.get("a").closeLater();
  await app.clock.advance(HOUR_MS);
  expect(await all(app.Customer.timers("a"))).toMatchObject([{ method: "close", code: "ERR_HAS_TASKS" }]);
  await app.work("mail", () => {});
  await app.clock.advance(HOUR_MS);
  expect(await app.Customer.exists("a")).toBe(false);
});

test("it keeps its place among calls that are made together, and a repetition gets the first result", async () => {
  await using app = await openInMemory({ Patient });
  const [patient, once] = [app.Patient.get("5"), { idempotencyKey: "form" }];
  await patient.failWith("none");
  const [[key = ""], refusal] = await Promise.all([
    patient.send("sms", [1]),
    app.Patient.erase("5", once).catch(Object),
  ]);
  expect(refusal).toMatchObject(REFUSED);
  const calls = [app.cancelTask("sms", key), app.Patient.erase("5", once), patient.send("sms", [2])];
  expect(await Promise.all(calls)).toMatchObject([true, true, {}]);
  expect(await app.Patient.erase("5", once)).toBe(true);
});

test("a task of a timer that runs just before counts", async () => {
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Customer });
  await app.Customer.get("a").plan();
  cluster.time += HOUR_MS;
  await expect(app.Customer.erase("a")).rejects.toMatchObject(REFUSED);
});

test("a task that another process commits just before counts", async () => {
  const cluster = new MemoryCluster();
  await using one = await cluster.openMany({ Patient });
  await using other = await cluster.openMany({ Patient });
  await one.Patient.get("5").failWith("none");
  cluster.fault = (apply) => other.Patient.get("5").send("sms", [1]).then(apply);
  await expect(one.Patient.erase("5")).rejects.toMatchObject(REFUSED);
});

test.each([0, 1])("a start indexes all tasks of format 16, after %d steps of another", async (steps) => {
  const cluster = new MemoryCluster();
  const effects = numbers(7_000).map((at): Effect => {
    const task = { method: "", given: "[0]", at: 0, due: 0, origin: "Patient", originId: at === 6_999 ? "5" : "6" };
    return [TASK, "#sms/", String(at).padStart(4, "0"), task];
  });
  const entriesOf = (id: string) => [...cluster.store.state.entries({ prefix: originPrefix(`Patient/${id}`) })].length;
  await cluster.store.propose([UPGRADE_STEP, 16]);
  await cluster.store.propose([COMMIT, "e", "e.1", 0, "", cluster.time, effects]);
  expect(entriesOf("6")).toBe(0);
  for (const _ of numbers(steps)) await cluster.store.propose([UPGRADE_STEP, STORE_FORMAT]);
  await using app = await cluster.openMany({ Patient });
  expect([entriesOf("5"), entriesOf("6")]).toEqual([1, 6_999]);
  await expect(app.Patient.erase("5")).rejects.toMatchObject(REFUSED);
});
