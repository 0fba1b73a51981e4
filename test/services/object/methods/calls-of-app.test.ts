import { expect, it } from "vitest";
import { enqueue, objectOf } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";

it("a method that calls the app gets one warning, and a callback that runs later gets none", async () => {
  const later: Promise<unknown>[] = [];
  class Points {
    total = 0;
    add(points: number): void {
      this.total += points;
    }
  }
  class Order {
    mail(): void {
      later.push(app.enqueue("mail", {}));
    }
    reward(): void {
      later.push(app.Points.get("ann").add(1));
    }
    defer(): void {
      later.push(Promise.resolve().then(() => app.Points.get("ann").add(1)));
    }
    place(): void {
      enqueue("mail", {});
      objectOf(Points, "ann").add(1);
    }
  }
  const warnings: string[] = [];
  const warn = (...parts: unknown[]) => void warnings.push(JSON.stringify(parts));
  await using app = await openInMemory({ Order, Points }, { logger: { debug() {}, info() {}, warn, error: warn } });
  for (const id of ["1", "2"]) {
    for (const method of ["mail", "reward", "defer", "place"] as const) await app.Order.get(id)[method]();
  }
  await Promise.all(later);
  expect(warnings).toEqual([
    expect.stringMatching(/Order\.mail\(\) calls the app.*enqueue\(\) and objectOf\(\)/),
    expect.stringContaining("Order.reward() calls the app"),
  ]);
});
