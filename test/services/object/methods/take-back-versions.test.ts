import * as fc from "fast-check";
import { describe, expect, inject, onTestFinished, test } from "vitest";
import { type HistoryEntry, invertChanges } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { all } from "../history/entries.ts";

class InEuros {
  static history = true;
  euros = 0;
  note = "";
  set(values: object): void {
    Object.assign(this, values);
  }
}

class WithCents extends InEuros {
  static version = 1;
  static compatibleSince = 0;
  cents = 0;
  migrate(): void {
    this.cents = this.euros * 100;
  }
  override set(values: object): void {
    super.set(values);
    this.cents = this.euros * 100;
  }
}

class WithLabel extends WithCents {
  static override version = 2;
  static override compatibleSince = 0;
  label = "";
  override migrate(): void {
    this.set({});
  }
  override set(values: object): void {
    super.set(values);
    this.label = `${this.note}: ${this.cents}`;
  }
}

/** It no longer promises what its earlier release did. */
class OnlyCents extends InEuros {
  static version = 1;
  cents = 0;
  migrate(): void {
    this.cents = this.euros * 100;
  }
}

const RELEASES = [InEuros, WithCents, WithLabel];

/** Each call replaces the running release, and keeps its data. */
function deployer() {
  const open = (Product: typeof InEuros) => openInMemory({ Product });
  let app: Awaited<ReturnType<typeof open>> | undefined;
  onTestFinished(() => app?.stop());
  return async (Product: typeof InEuros) => {
    await app?.stop();
    app = await (app ? openInMemory({ Product }, { from: app }) : open(Product));
    return app.Product;
  };
}

describe.each([
  ["small", ""],
  ["large", "x".repeat(3_000)],
])("in a %s object", (_, padding) => {
  test("taking back any entry across deploys and rollbacks is exact, or is refused with its field", async () => {
    const outcomes = { done: 0, refused: 0 };
    const step = fc.tuple(fc.constantFrom("euros", "note", "load", "back", "back"), fc.noBias(fc.nat(999)));
    const objects = fc.array(fc.array(step, { maxLength: 3 }), { minLength: 20, maxLength: 20 });
    const stages = fc.array(fc.tuple(fc.constantFrom(1, 2), objects, objects), { minLength: 3, maxLength: 3 });
    const property = fc.property(stages, async (rounds) => {
      const deploy = deployer();
      const models = new Map<string, { euros: unknown; note: unknown }>();
      const releases = rounds.flatMap(([version, newer, older], at) => [
        [version, newer] as const,
        [at % version, older] as const,
      ]);
      for (const [version, scripts] of releases) {
        const Release = RELEASES[version] ?? InEuros;
        const products = await deploy(Release);
        const play = async (id: string, steps: (typeof scripts)[number]) => {
          const model = models.get(id) ?? { euros: 0, note: "" };
          if (!models.has(id)) await products.get(id).set({ padding });
          models.set(id, model);
          for (const [action, number] of steps) {
            if (action === "back") {
              const entries = await all(products.history(id, { changedOnly: true, reverse: true }));
              const { changes } = entries[number % Math.min(entries.length, 3)] as HistoryEntry;
              const error = await products.patch(id, invertChanges(changes)).catch((thrown) => thrown);
              outcomes[error ? "refused" : "done"]++;
              if (error) expect(error.message).toMatch(/(field|change to) '(euros|note|cents|label|padding)'/);
              for (const { path, before } of error ? [] : changes)
                if (path[0] in model) Object.assign(model, { [path[0]]: before });
            } else {
              const values = action === "load" ? {} : { [action]: number % 3 };
              await (action === "load" ? products.patch(id, []) : products.get(id).set(values));
              Object.assign(model, values);
            }
            const expected = new Release();
            expected.set(model);
            const fields = (await products.pendingMigration(id))?.migrated ?? (await products.fields(id));
            expect(fields).toMatchObject({ ...expected });
          }
        };
        await Promise.all(scripts.map((steps, id) => play(String(id), steps)));
      }
    });
    await fc.assert(property, { seed: inject("seed"), numRuns: 2, endOnFailure: true });
    expect(outcomes.done).toBeGreaterThan(0);
    expect(outcomes.refused).toBeGreaterThan(0);
  });
});

/** The product costs 2 euros, and is then changed by each of these releases. @returns the changes that take the first back. */
async function changedBy(...calls: (readonly [release: typeof InEuros, values: object])[]) {
  const deploy = deployer();
  let products = await deploy(WithCents);
  await products.get("a").set({ euros: 2 });
  for (const [release, values] of calls) {
    products = await deploy(release);
    await products.get("a").set(values);
  }
  const [, entry] = await all(products.history("a"));
  return { deploy, inverse: invertChanges(entry?.changes ?? []) };
}

test.each([
  ["has migrated", WithCents, true],
  ["migrates for the patch", WithCents, false],
  ["is no longer compatible", OnlyCents, false],
])("an older release's entry is refused when the newer one %s", async (_, release, migrates) => {
  const { deploy, inverse } = await changedBy([InEuros, { euros: 3 }], [InEuros, { note: "new" }]);
  const products = await deploy(release);
  if (migrates) await products.migrateAll();
  await expect(products.patch("a", inverse)).rejects.toMatchObject({
    code: "ERR_PATCH_CONFLICT",
    message: expect.stringContaining("the field 'euros' of Product 'a' was changed by an older release"),
  });
  expect(await products.fields("a")).toEqual({ euros: 3, cents: 300, note: "new" });
});

test("an older release's entry is refused when the newer one has set its value again", async () => {
  const { deploy, inverse } = await changedBy(
    [InEuros, { euros: 3 }],
    [InEuros, { euros: 2 }],
    [WithCents, { euros: 3 }],
  );
  await expect((await deploy(WithCents)).patch("a", inverse)).rejects.toThrow("older release");
});

test.each([
  ["an older release's entry on which no migration has built", InEuros, {}, 2],
  ["the newer release's entry from before a rollback", WithCents, { euros: 3 }, 3],
])("%s is taken back, in the order of the calls", async (_, release, later, euros) => {
  const { deploy, inverse } = await changedBy([release, { note: "bad" }], [InEuros, later]);
  const products = await deploy(WithCents);
  const [before, , after] = await Promise.all([
    products.fields("a"),
    products.patch("a", inverse),
    products.fields("a"),
  ]);
  expect(before).toMatchObject({ note: "bad" });
  expect(after).toEqual({ euros, cents: euros * 100, note: "" });
});
