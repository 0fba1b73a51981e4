import { createRequire } from "node:module";
import { Decimal } from "decimal.js";
import { DateTime, Interval } from "luxon";
import { expect, test } from "vitest";
import type { ClassCodec } from "../../../../src/encoding/values/codec.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const decimal: ClassCodec<Decimal, string> = {
  class: Decimal,
  encode: (value) => value.toString(),
  decode: (text) => new Decimal(text),
};
const dateTime: ClassCodec<DateTime, [number, string]> = {
  class: DateTime,
  encode: (value) => [value.toMillis(), value.zone.name],
  decode: ([ms, zone]) => DateTime.fromMillis(ms, { zone }),
};
const interval: ClassCodec<Interval<true>, [DateTime, DateTime]> = {
  class: Interval,
  encode: ({ start, end }) => [start, end],
  decode: ([start, end]) => Interval.fromDateTimes(start, end) as Interval<true>,
};

class Money {
  amount = new Decimal(0);
}

class Rentals {
  static readonly classes: object = { Money, Decimal: decimal, DateTime: dateTime, Interval: interval };
  static readonly reads = ["weeks"] as const;
  total = new Money();
  prices = new Map<Interval, Decimal>();

  rent(period: Interval, price: Decimal): Money {
    this.prices.set(period, price);
    this.total.amount = this.total.amount.plus(price);
    if (price.isNegative()) throw new Error("negative");
    return this.total;
  }

  /** Luxon caches the number of the week in the instance. */
  weeks(): string[] {
    return Array.from(this.prices, ([{ start }, price]) => `${start?.weekNumber} ${start?.zoneName} ${price}`);
  }
}

const start = DateTime.fromISO("2024-03-30T12:00", { zone: "Europe/Oslo" });
const period = Interval.after(start, { days: 2 });

test("values of Decimal.js and Luxon are stored, read and undone", async () => {
  const cluster = new MemoryCluster();
  const { object } = await cluster.open(Rentals);
  await object.rent(period, new Decimal("0.1"));
  await expect(object.rent(period, new Decimal(-1))).rejects.toThrow("negative");
  expect((await object.rent(period, new Decimal("0.2"))).amount).toStrictEqual(new Decimal("0.3"));
  for (const rentals of [object, (await cluster.open(Rentals)).object]) {
    expect(await rentals.weeks()).toEqual(["13 Europe/Oslo 0.1", "13 Europe/Oslo 0.2"]);
  }
  await cluster.store.stop();
});

test("an argument may come from another copy of its package", async () => {
  const Copy: typeof Decimal = createRequire(import.meta.url)("decimal.js");
  expect(Copy.prototype).not.toBe(Decimal.prototype);
  await using app = await openInMemory({ Rentals });
  const { rent } = app.Rentals.get("a", { idempotencyKey: "1" });
  for (const price of [new Copy("1.50"), new Decimal(1.5)]) expect(`${(await rent(period, price)).amount}`).toBe("1.5");
});

test.each([
  ["Decimal", new Decimal(1)],
  ["DateTime", start],
])("the refusal of a %s says how to store it", async (name, value) => {
  class Box {
    keep(_value: unknown) {}
  }
  await using app = await openInMemory({ Box });
  await expect(app.Box.get("a").keep(value)).rejects.toThrow(
    new RegExp(`an instance of ${name} cannot be .*\`static classes\`.* as \\{ class, encode, decode \\}$`),
  );
});
