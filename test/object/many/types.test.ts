import { expect, test } from "vitest";
import { objectOf, open, schedule } from "../../../src/index.ts";
import { Account } from "./classes.ts";

class Show {
  sold = 0;
  private readonly price = 3;

  cost() {
    return this.price;
  }

  *hold(seat: string, kind: "adult" | "child") {
    schedule(this, "hold", { in: 1 }, seat, "child");
    schedule(objectOf(Account, seat), "transfer", { every: 1 }, "b", 1);
    // @ts-expect-error an argument of another type
    schedule(this, "hold", { in: 1 }, seat, "dog");
    // @ts-expect-error a missing argument
    schedule(this, "hold", { in: 1 }, seat);
    // @ts-expect-error a field
    schedule(this, "sold", { in: 1 });
    // @ts-expect-error an argument of another type
    objectOf(Account, seat).add("1");
    yield { seat, kind };
    return objectOf(Account, seat).add(1).toFixed();
  }

  /** The type of this method depends on a call that names the class's own methods. */
  remind() {
    return schedule(this, "release", { in: 1 });
  }

  release() {
    schedule(this, "release", { in: 1 });
  }
}

class Numbered {
  id: number;
  constructor(id: number) {
    this.id = id;
  }
}

// Nothing of this is called: tsc checks it.
test("types flow from the classes", () => {
  const checks = async () => {
    const app = await open({ Show, Account });
    (await app.Show.get("a", { idempotencyKey: "k" }).hold("A7", "adult")).trim();
    (await app.Show.get("a").remind()).trim();
    for await (const { event } of app.Show.events("a")) event.seat.trim();
    await app.Account.get("a", { consistency: "local" }).total();
    app.supervisor.peers.at(0);
    (await open({ Show }, { directory: "", attach: true })).cluster.supervisor?.peers.at(0);
    // @ts-expect-error `add` is no read
    await app.Account.get("a", { consistency: "local" }).add(1);
    // @ts-expect-error no such class
    app.Play.get("a");
    // @ts-expect-error an id is a string
    await open({ Numbered });
  };
  expect(checks).toBeTypeOf("function");
});
