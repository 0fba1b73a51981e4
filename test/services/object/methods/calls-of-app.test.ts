import { expect, test } from "vitest";
import { open, replicate } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { all } from "../fixtures/classes.ts";

let script: () => unknown;

class Points {
  static indexes = { byTotal: ["total"] } as const;
  total = 0;
  add(points: number): number {
    this.total += points;
    return this.total;
  }
}

class Order {
  isPaid = false;
  pay(): void {
    this.isPaid = true;
    try {
      script();
    } catch {
      // The call must fail nevertheless.
    }
  }
}

test("a method that calls the app fails, and neither has an effect", async () => {
  await using app = await openInMemory({ Order, Points });
  const ann = app.Points.get("ann");
  await ann.add(1);
  const calls = {
    add: () => ann.add(1),
    enqueue: () => app.enqueue("mail", {}),
    delete: () => app.Points.delete("ann"),
    exists: () => app.Points.exists("ann"),
    count: () => app.Points.count("byTotal"),
    patch: () => app.Points.patch("ann", [{ path: ["total"], before: 1, after: 2 }]),
    pauseQueue: () => app.pauseQueue("mail"),
    consume: () => app.consume("mailer", () => {}),
    events: () => app.events(),
    stop: () => app.stop(),
  };
  for (const [name, call] of Object.entries(calls)) {
    script = call;
    await expect(app.Order.get("1").pay()).rejects.toThrow(`Order.pay() calls ${name}() through the app`);
  }
  expect([await app.Order.exists("1"), await ann.add(0)]).toEqual([false, 1]);
  expect([await app.queues(), await app.consumers(), await all(app.listTasks())]).toEqual([[], [], []]);
});

test("a method may log through the app, and defer a call", async () => {
  await using app = await openInMemory({ Order, Points });
  const deferred = new Promise((resolve) => {
    script = () => {
      app.log("info", "paid");
      const ann = app.Points.get("ann");
      setImmediate(() => resolve(ann.add(1)));
    };
  });
  await app.Order.get("1").pay();
  expect(await deferred).toBeGreaterThan(0);
});

test("a constructor that calls the app fails its call", async () => {
  class Member {
    constructor() {
      void app.enqueue("mail", {});
    }
    greet(): void {}
  }
  await using app = await openInMemory({ Member });
  await expect(app.Member.get("1").greet()).rejects.toThrow("calls enqueue() through the app");
  expect(await all(app.listTasks())).toEqual([]);
});

test("the same holds for the object of replicate, and for another app", async () => {
  await using order = await replicate(Order, { peers: 1 });
  await using other = await open({ Points }, { peers: 1 });
  for (script of [() => order.object.pay(), () => order.timers(), () => other.Points.get("ann").add(1)]) {
    await expect(order.object.pay()).rejects.toThrow("through the app");
  }
  expect(await other.Points.exists("ann")).toBe(false);
});
