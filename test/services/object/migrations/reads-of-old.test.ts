import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { transformSync } from "esbuild";
import { describe, expect, test } from "vitest";
import { readsOfOld } from "../../../../src/services/object/runner/migration/reads-of-old.ts";
import { type Any, releases } from "./deploy.ts";

/** Each reads `total`, and provably nothing else. */
const PROVEN = [
  "migrate(from, old) { if (from < 1) this.amount = old.total; }",
  "migrate(_, $) { _ < 1 && (this.amount = $.total); }",
  "migrate(from, old = {}) { this.amount = old?.['total']; }",
  "migrate(from, { total = 0 }) { this.amount = total; }",
  "migrate(from, old) { const before = old; const again = before; this.amount = again.total; }",
  "migrate(from, old) { var before = old; const { total } = before; this.amount = total; }",
  "migrate(from, old) { if (from < 1) ({ total: this.amount } = old); }",
  "migrate(from, old) { if ('a' in old || Object.hasOwn(old, 'b') || !old) return; this.amount = old && old.total; }",
  "migrate(from, old) { this.amount = old.total; this.old = [{ old: 1 }].map((old) => [old, old.old]); }",
  "migrate(from, old) { this.amount = old.total; for (const old of [1]) this.amount *= old; }",
  "migrate(from, old) { [1].forEach(() => { this.amount = old.total; }); }",
  "migrate(from, old) { super.migrate(from, old); }",
  "",
];

/** Each reads `total` in a way that proves nothing. */
const UNPROVEN = [
  "migrate(from, old) { this.rename(old); } rename({ total }) { this.amount = total; }",
  "migrate(from, old) { for (const name of ['total']) this.amount = old[name]; }",
  "migrate(from, old) { const { [this.name]: total } = old; this.amount = total; }",
  "migrate(from, { name, ...rest }) { this.amount = rest.total; }",
  "migrate(from, old) { this.amount = { ...old }.total; }",
  "migrate(from, old) { this.amount = Object.values(old).at(-1); }",
  "migrate(from, old) { const box = { old }; this.amount = box.old.total; }",
  "migrate(from, old) { const get = () => old; this.amount = get(get).total; }",
  "migrate(from, old) { let before = this; if (from < 1) before = old; this.amount = before.total; }",
  "migrate(from, old) { Base.prototype.migrate.call(this, from, old); }",
  "migrate(...args) { super.migrate(...args); }",
  "migrate() { this.amount = arguments[1].total; }",
];

const SOURCE = `class Base { migrate(from, old) { this.amount = old.total; } }
  const classes = [${[...PROVEN, ...UNPROVEN].map((members) => `class extends Base { ${members} }`).join()}];`;

function tsc(target: string): string {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-tsc-"));
  try {
    writeFileSync(join(folder, "classes.ts"), SOURCE);
    const compiler = join(import.meta.dirname, "../../../../node_modules/typescript/bin/tsc");
    execFileSync(process.execPath, [compiler, "--noCheck", "--target", target, "classes.ts"], { cwd: folder });
    return readFileSync(join(folder, "classes.js"), "utf8");
  } finally {
    rmSync(folder, { recursive: true });
  }
}

describe.each<[string, () => string]>([
  ["as written", () => SOURCE],
  ["tsc for ES2022", () => tsc("es2022")],
  ["tsc for ES2015", () => tsc("es2015")],
  ["esbuild for ES2015", () => transformSync(SOURCE, { target: "es2015" }).code],
  ["minified", () => transformSync(SOURCE, { minify: true, keepNames: true }).code],
])("%s", (_, compile) => {
  test("proves the reads of a migration, or says that it cannot", () => {
    const classes: Any[] = new Function(`${compile()}; return classes`)();
    const found = [...PROVEN, ...UNPROVEN].map((members, at) => {
      const { names, isComplete } = readsOfOld(classes[at].prototype);
      return [members, isComplete ? [...names] : "any"];
    });
    expect(found).toEqual([...PROVEN.map((one) => [one, ["total"]]), ...UNPROVEN.map((one) => [one, "any"])]);
  });
});

test("a bound function proves nothing", () => {
  expect(readsOfOld({ migrate: (() => {}).bind(null) }).isComplete).toBe(false);
});

test.each([...PROVEN, ...UNPROVEN])(
  "older code gets no default for a field that is renamed by: %s",
  async (members) => {
    const { deploy } = releases();
    const Second = new Function(`class Base { migrate(from, old) { this.amount = old.total; } }
    return class extends Base { static version = 1; static compatibleSince = 0; amount = 0; ${members} add() { this.amount++; } }`)();
    const older = (fields: string) => deploy(new Function(`return class { ${fields}; load() {} }`)());
    await (await deploy(Second)).add();
    await expect((await older("total = 0")).load()).rejects.toThrow("lacks the field total");
    // Without the release in between, the next one would itself look like a rename.
    await older("");
    await (await older("amount = 0")).load();
    const hotfix = (await older("amount = 0; remark = ''")).load();
    if (PROVEN.includes(members)) await hotfix;
    else await expect(hotfix).rejects.toThrow(/lacks the field remark.*add it in a version above 1/);
  },
);
