import { setTimeout as delay } from "node:timers/promises";
import type * as flotilla from "../../src/index.ts";
import { FAR } from "./shop.ts";
import { ETCD_COMMANDS } from "./states.ts";

// The content of the archives `staggered-*`; see README.md. Stored data depends on this file, so only add to it.

type Flotilla = typeof flotilla;

/** Nothing is saved unless the writer asks for it, and no election interrupts a slow machine. */
export const STAGGERED_OPTIONS = { snapshotEvery: 0, electionMs: [1_500, 3_000] } as const;

/** The classes, with the features that a format of objects has. */
export function farmOf({ deleteObject, emit, enqueue, objectOf, schedule, unschedule }: Flotilla, format: number) {
  class Barn {
    /** Large enough for a row for each entry. */
    bales = new Map(Array.from({ length: 300 }, (_, at) => [`bale ${at}`, "hay".repeat(20)]));
    notes: unknown[] = [];

    stack(key: string): void {
      this.bales.delete(`bale ${this.notes.push(key)}`);
      this.bales.set(key, "straw");
    }

    note(what: unknown): void {
      this.notes.push(typeof what);
    }
  }

  class Cow {
    static indexes = format < 5 ? undefined : { byTag: { fields: ["tag"], unique: true }, byYield: ["litres"] };
    tag: string | null = null;
    litres = 0;
    traits: string[] = [];

    register(tag: string): void {
      this.tag = tag;
      this.traits = ["brown", tag];
      objectOf(Barn, "red").stack(tag);
    }

    milk(): void {
      emit({ litres: ++this.litres });
    }

    plan(): void {
      const cow = this as Cow;
      schedule(cow, "milk", { in: 0, key: "once" });
      schedule(cow, "milk", { at: FAR, key: "cancelled" });
      unschedule(cow, "cancelled");
      schedule(cow, "milk", { at: FAR, every: 1_000, key: "interval" });
      if (format < 6) return;
      schedule(cow, "milk", { cron: "0 0 1 1 *", key: "cron" });
      schedule(cow, "kick", { in: 0, key: "failed", retry: { attempts: 1 } });
    }

    order(): void {
      const barn = objectOf(Barn, "red");
      const callbacks = { onSuccess: [barn, "note"], onFailure: [barn, "note"] } as const;
      for (const input of ["succeed", "fail", "succeed"]) {
        enqueue("feed", input, { group: `${this.tag}`, retry: { attempts: 1 }, ...callbacks });
      }
      enqueue("feed", "fail", { retry: { attempts: 1 } });
      enqueue("feed", "fail", { retry: { firstDelayMs: FAR / 10 }, group: `retried ${this.tag}` });
      enqueue("feed", "postpone", { group: `postponed ${this.tag}` });
      for (const _ of [1, 2]) enqueue("shear", "later", { group: `${this.tag}`, at: FAR });
    }

    kick(): void {
      // A stack would put the paths of a checkout into the archives.
      throw Object.assign(new Error("kicked"), { stack: "Error: kicked", code: "E_KICK" });
    }

    leave(): void {
      deleteObject(this);
    }

    count(): number {
      return this.litres;
    }
  }

  /** Written from format 11 on. Its source does not tell its fields, so each `migrateAll` makes a pass. */
  class Hen {
    static version = 1;
    static compatibleSince = 0;

    constructor() {
      Object.assign(this, { nests: new Set() });
    }

    migrate(): void {}

    lay(eggs: number): void {
      Object.assign(this, { nests: new Set(Array.from({ length: eggs }, (_, at) => `the nest of egg ${at}`)) });
    }
  }
  if (format >= 10) Object.assign(Cow.indexes as object, { byTrait: { fields: ["traits"], each: "traits" } });
  return { Barn, Cow, Hen };
}

/**
 * Runs `work` three times, and has one peer save its state after each. The first peer then stops, since some versions
 * save whenever they are idle.
 */
async function stagger(supervisor: flotilla.Supervisor, work: (round: number) => Promise<void>): Promise<void> {
  for (const [round, peer] of supervisor.peers.entries()) {
    await work(round);
    // Until the followers have applied everything.
    await delay(400);
    await peer.snapshot();
    if (round === 0) await peer.stop();
  }
}

/** For each built-in durable state machine, how its directory is filled. The process is killed afterwards. */
export const STAGGERED_WRITERS = {
  async objects(built: Flotilla, directory: string, format: number): Promise<void> {
    const logger = { debug() {}, info() {}, warn() {}, error() {} };
    const options = { directory, logger, ...STAGGERED_OPTIONS, ...(format >= 7 && { eventRetentionMs: 1_000 }) };
    const farm = await built.open(farmOf(built, format), options);
    await farm.consume("dairy", () => {});
    const feed = (input: unknown) => {
      if (input === "postpone" && format >= 10) throw new built.RetryLater(FAR / 10);
      if (input === "fail") throw Object.assign(new Error("mouldy"), { stack: "", code: "E_MOULD" });
    };
    if (format >= 6) await farm.work("feed", feed, format >= 10 ? { rate: { max: 1_000, perMs: 100 } } : {});
    await stagger(farm.supervisor, async (round) => {
      for (const name of ["kept", "left", "deleted"]) {
        const cow = farm.Cow.get(`${name} ${round}`);
        await farm.Cow.get(`${name} ${round}`, { idempotencyKey: `${name} ${round}` }).register(`${name} ${round}`);
        await cow.plan();
        if (format >= 6) await cow.order();
      }
      await farm.Cow.get("kept 0").milk();
      await farm.Cow.get("kept 0").plan();
      await farm.Cow.get(`left ${round}`).leave();
      await farm.Cow.delete(`deleted ${round}`);
      if (format < 11) return;
      await farm.Hen.get(`small ${round}`).lay(1);
      await farm.Hen.get(`large ${round}`).lay(150);
      await farm.Hen.migrateAll();
    });
  },

  async map({ Supervisor, durableKeyValueMap }: Flotilla, directory: string): Promise<void> {
    const supervisor = await Supervisor.start({ directory, machine: durableKeyValueMap, ...STAGGERED_OPTIONS });
    const session = supervisor.session();
    await stagger(supervisor, async (round) => {
      for (const key of ["shared", `own ${round}`, "deleted"]) {
        await session.propose({ op: "put", key, value: `${round}` });
        await session.propose({ op: "append", key, value: "+" });
      }
      await session.propose({ op: "put", key: "bytes", value: new Uint8Array([round]) });
      await session.propose({ op: "delete", key: "deleted" });
    });
  },

  async etcd({ Supervisor }: Flotilla, directory: string, _format: number, machine: unknown): Promise<void> {
    const supervisor = await Supervisor.start({ directory, machine: machine as URL, ...STAGGERED_OPTIONS });
    const rounds = [ETCD_COMMANDS.slice(0, 2), ETCD_COMMANDS.slice(2, 7), ETCD_COMMANDS.slice(7)];
    await stagger(supervisor, async (round) => {
      for (const command of rounds[round] ?? []) await supervisor.propose(command);
    });
  },
};
