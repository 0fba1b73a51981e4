import { setTimeout as delay } from "node:timers/promises";
import type * as flotilla from "../../src/index.ts";
import { customersOf, joinCustomers, type MillOptions, RETAINING, visitCustomers } from "./mill-customers.ts";
import { FAR } from "./shop.ts";

// The objects in the archives `mill-*`; see README.md. Stored data depends on this file, so only add to it.

export const YEARLY = { cron: "0 0 1 1 *", timeZone: "Europe/Paris", skipMissed: true };

/** The classes, bound to one version of flotilla. */
export function millOf({ enqueue, schedule }: Pick<typeof flotilla, "enqueue" | "schedule">) {
  class Sack {
    static indexes = { byGrain: ["grain"], byTag: { fields: ["tag"], unique: true } } as const;
    grain = "";
    tag = 0;
    flour: string[] = [];

    label(grain: string, tag: number): void {
      this.grain = grain;
      this.tag = tag;
    }

    plan(): void {
      schedule(this as Sack, "air", { ...YEARLY, key: "cron", retry: { attempts: 3 } }, "yearly");
      schedule(this as Sack, "air", { at: FAR, every: 1_000, key: "interval" }, "often");
      schedule(this as Sack, "tear", { in: 0, key: "failed", retry: { attempts: 1 } });
      enqueue("sift", "stones", { retry: { attempts: 1 } });
      for (const part of ["first", "second"]) {
        enqueue("grind", part, { group: "wheel", onSuccess: [this as Sack, "fill", "!"] });
      }
    }

    air(_why: string): void {}

    tear(): void {
      // A stack would put the paths of a checkout into the archives.
      throw Object.assign(new Error("torn"), { stack: "Error: torn" });
    }

    fill(flour: unknown, mark: string): void {
      this.flour.push(`${flour}${mark}`);
    }

    content(): string[] {
      return this.flour;
    }
  }
  return { Sack };
}

export type Mill = flotilla.Objects<ReturnType<typeof millOf>>;

/** Leaves two indexes, a cron timer, an interval, a failed timer, a failed task and a group of two tasks with callbacks. */
async function fillMill(mill: Mill): Promise<void> {
  await mill.Sack.get("a").label("rye", 1);
  await mill.Sack.get("b").label("rye", 2);
  await mill.Sack.get("a").plan();
  await mill.work("sift", () => Promise.reject(new Error("jammed")));
  while ((await mill.failedTasks().next()).done || (await mill.failedTimers().next()).done) await delay(10);
}

/** Writes the sacks and the customers. @returns the app, which still runs. */
export async function writeMill(built: typeof flotilla, options: MillOptions): Promise<Mill> {
  await joinCustomers(built, options);
  const mill = await built.open(
    { ...millOf(built), Customer: customersOf(built).Customer },
    { ...options, ...RETAINING },
  );
  await fillMill(mill);
  await visitCustomers(built, mill);
  return mill;
}
