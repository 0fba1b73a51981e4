import fc from "fast-check";
import { expect, test } from "vitest";
import type { Methods } from "../../../src/object/classes/types.ts";
import { SINGLETON } from "../../../src/object/common/object-names.ts";
import { lineOfRows, rowsOfLine } from "../../../src/object/data/object-line.ts";
import { rowPrefix } from "../../../src/object/store/keys.ts";
import { ABSENT, COMMIT, ROWS } from "../../../src/object/store/protocol.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// The fields of an object do not depend on which compatible releases have loaded it. The oracle is a plain object that
// sees only the writes.

type Fields = Record<string, unknown>;

class Base {
  static reads = ["fields"];
  fields(): Fields {
    return { ...this } as Fields;
  }
  set(field: string, value: unknown): void {
    Reflect.set(this, field, value);
  }
  remove(field: string): void {
    Reflect.deleteProperty(this, field);
  }
}

interface Release {
  readonly version: number;
  readonly since: number;
  /** What its constructor gives an object, and what its `migrate` adds. */
  readonly initial: Fields;
  readonly migrated: Fields;
}

const FIRST: Release = { version: 0, since: 0, initial: { total: 0, coupon: "WELCOME" }, migrated: {} };

/**
 * Each release adds a field, and is compatible at least with the one before it. Some also declare `memo`, which a method
 * of the first release has added.
 */
const chains = fc
  .array(fc.record({ isMigration: fc.boolean(), dropsOlder: fc.boolean(), hasMemo: fc.boolean() }), {
    minLength: 1,
    maxLength: 4,
  })
  .map((changes) => {
    const chain = [FIRST];
    for (const [at, { isMigration, dropsOlder, hasMemo }] of changes.entries()) {
      const last = chain.at(-1) as Release;
      const { memo: _, ...inherited } = last.initial;
      const initial = { ...inherited, [`field${at}`]: `initial ${at}`, ...(hasMemo && { memo: "initial" }) };
      const added = { ...last, initial };
      const migrated = { ...last.migrated, [`migrated${at}`]: at };
      const since = dropsOlder ? last.version : last.since;
      chain.push(isMigration ? { ...added, version: last.version + 1, since, migrated } : added);
    }
    return chain;
  });

const steps = fc.array(
  fc.record({
    by: fc.nat(59),
    action: fc.constantFrom("read", "read", "set", "set", "remove", "remove", "resize", "export"),
    field: fc.nat(839),
  }),
  { maxLength: 16, size: "max" },
);

function classOf({ version, since, initial, migrated }: Release) {
  return class extends Base {
    static version = version;
    static compatibleSince = since;
    constructor() {
      super();
      Object.assign(this, initial);
    }
    migrate(): void {
      Object.assign(this, migrated);
    }
  };
}

/** One object, and a running process of each release. */
async function deploy(isMany: boolean, cluster = new MemoryCluster()) {
  const name = isMany ? "Order/1" : SINGLETON;
  const apps = new Map<Release, Methods<Base>>();
  const start = async (Order: typeof Base) =>
    isMany ? (await cluster.openMany({ Order })).Order.get("1") : (await cluster.open(Order)).object;
  return {
    async objectOf(release: Release) {
      if (!apps.has(release)) apps.set(release, await start(classOf(release)));
      return apps.get(release) as Methods<Base>;
    },
    /** Moves the object to a new store, through its line in an export. */
    async transfer() {
      const prefix = rowPrefix(name);
      const entries = cluster.store.state.entries({ prefix });
      const rows = Array.from(entries, ([key, text]) => [key.slice(prefix.length), text as string] as const);
      const line = JSON.parse(JSON.stringify(lineOfRows(name, rows)));
      await cluster.store.stop();
      const next = new MemoryCluster();
      await next.store.propose([COMMIT, "import", "import.1", 0, ABSENT, 0, [[ROWS, name, rowsOfLine(line)]]]);
      return deploy(isMany, next);
    },
    stop: () => cluster.store.stop(),
  };
}

test.each([
  ["open", true],
  ["replicate", false],
])("an object of %s has the fields that its writes have left, whichever releases have read it", async (_, isMany) => {
  await fc.assert(
    fc.asyncProperty(chains, steps, async (chain, history) => {
      let run = await deploy(isMany);
      const latest = chain.at(-1) as Release;
      const oracle: Fields = { ...latest.initial, ...latest.migrated, note: "added by a method", memo: "added too" };
      /** The version that has deleted each field, and the lowest version that may still use the object. */
      const deletedBy = new Map<string, number>();
      let lowest = 0;
      for (const name of ["note", "memo"]) await (await run.objectOf(FIRST)).set(name, oracle[name]);

      for (const [at, { by, action, field }] of history.entries()) {
        if (action === "export") run = await run.transfer();
        const release = chain[by % chain.length] as Release;
        const known = [...Object.keys(release.initial), "note", "label"];
        // An object keeps no trace of an undeclared field that was deleted, so `memo` is only assigned.
        const targets = action === "remove" ? known.filter((own) => own !== "memo") : [...known, "memo"];
        const name = action === "resize" ? "padding" : (targets[field % targets.length] as string);
        const value = action === "resize" ? "x".repeat(oracle["padding"] ? 0 : 5_000) : at;
        const perform = async () => {
          const object = await run.objectOf(release);
          if (action === "remove") await object.remove(name);
          else if (action === "set" || action === "resize") await object.set(name, value);
          return object.fields();
        };
        const seen = await perform().catch((error) => {
          expect(error.code).toBe("ERR_MACHINE_MODULE");
          return undefined;
        });
        const lacksField = Object.keys(release.initial).some((own) => (deletedBy.get(own) ?? 0) > release.version);
        if (release.version < lowest) expect(seen).toBeUndefined();
        else if (!lacksField) expect(seen).toBeDefined();
        if (seen === undefined) continue;

        lowest = Math.max(lowest, release.since);
        if (action === "remove" && name in oracle) {
          delete oracle[name];
          deletedBy.set(name, release.version);
        } else if (action === "set" || action === "resize") {
          oracle[name] = value;
          deletedBy.delete(name);
        }
        expect(known.map((own) => seen[own])).toEqual(known.map((own) => oracle[own]));
      }
      expect(await (await run.objectOf(latest)).fields()).toStrictEqual(oracle);
      await run.stop();
    }),
    { numRuns: 60 },
  );
});
