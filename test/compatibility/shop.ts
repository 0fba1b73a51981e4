import { join } from "node:path";
import type * as flotilla from "../../src/index.ts";

// The objects in the archives `shop.*`; see README.md. Stored data depends on this file, so only add to it.

const CENTURY_MS = 36_525 * 86_400_000;
/** When the pending timer is due. */
export const FAR = Date.UTC(2200, 0);
export const KEY = { idempotencyKey: "first sale" };
export const NOTES = new Map<unknown, unknown>([
  ["text", "é\n\t\0😀"],
  [1, { when: new Date(0), big: 2n ** 70n, tags: new Set(["a"]), bytes: new Uint8Array([1, 2]) }],
]);

/** Where the archive has each of its parts. */
export function partsIn(folder: string) {
  return {
    directory: join(folder, "directory"),
    directories: ["a", "b", "c"].map((name) => join(folder, name)),
    backup: join(folder, "backup"),
    export: join(folder, "export.jsonl"),
  };
}

/** Runs no timers, and keeps receipts for as long as possible. */
export const SHOP_OPTIONS = { runTimers: false, idempotencyMs: CENTURY_MS };

/** The classes, bound to one version of flotilla. */
export function shopOf({ emit, objectOf, schedule }: Pick<typeof flotilla, "emit" | "objectOf" | "schedule">) {
  class Till {
    cents = 0;
    notes = NOTES;

    take(cents: number): number {
      emit({ cents });
      this.cents += cents;
      return this.cents;
    }

    show() {
      return { cents: this.cents, notes: this.notes };
    }
  }

  class Item {
    stock = 10;

    sell(cents: number): number {
      this.stock--;
      return objectOf(Till, "main").take(cents);
    }

    order(): void {
      schedule(this as Item, "restock", { in: 0, key: "due" }, 5);
      schedule(this as Item, "restock", { at: FAR, every: 1_000, key: "far" }, 100);
    }

    restock(count: number): void {
      this.stock += count;
    }

    count(): number {
      return this.stock;
    }
  }
  return { Till, Item };
}

export type Shop = flotilla.Objects<ReturnType<typeof shopOf>>;

/** Leaves a receipt, a consumer that is one event behind, a timer that is due, one that is not, and a deleted object. */
export async function fillShop(shop: Shop): Promise<void> {
  await shop.Item.get("tea/é", KEY).sell(300);
  await new Promise<void>((resolve) => {
    const consumer = shop.consume("books", () => void consumer.then((it) => it.stop()).then(resolve));
  });
  await shop.Item.get("gone").sell(20);
  await shop.Item.delete("gone");
  await shop.Item.get("tea/é").order();
}
