import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { parseOptions } from "../../src/cluster/options/supervisor-options.ts";
import { Supervisor } from "../../src/index.ts";
import { checkExport, describeClass } from "../../src/machine/loading/exported-class.ts";
import { simulate } from "../../src/tools/testing/index.ts";
import { PATIENT, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { kill } from "./fixtures/releases.ts";

const SOURCE = `export default class Counter {
  static module = import.meta.url;
  constructor(options) { this.total = options?.start ?? 0; }
  apply(amount) { return (this.total += amount); }
  query() { return this.total; }
  snapshot() { return Buffer.from(String(this.total)); }
  restore(chunks) { this.total = Number(Buffer.concat([...chunks]).toString()); }
}
export class Doubler extends Counter {
  static module = import.meta.url;
  apply(amount) { return super.apply(2 * amount); }
}`;

async function load() {
  const url = pathToFileURL(join(temporaryFolder(), "counter.mjs"));
  writeFileSync(url, SOURCE);
  const { default: Counter, Doubler } = await import(url.href);
  // The test runner may give the module another URL than Node.js does.
  for (const Class of [Counter, Doubler]) Class.module = url.href;
  return { url, Counter, Doubler };
}

test("a class runs as its URL does, and either continues after a kill of the other", async () => {
  const { url, Counter } = await load();
  const [options, common] = [{ start: 10 }, { peers: 1, directory: temporaryFolder(), snapshotEvery: 0 }];
  const first = await Supervisor.start({ ...common, machine: { module: Counter, options } });
  onTestFinished(() => first.stop());
  await first.propose(5, PATIENT);
  await kill(first);
  await using second = await Supervisor.start({ ...common, machine: { module: url, options } });
  expect(await second.query("total", PATIENT)).toBe(15);
});

test("a class that is not the default export is refused, also with attach and in a simulation", async () => {
  const { Doubler: machine } = await load();
  const refusal = { code: "ERR_MACHINE_MODULE", message: expect.stringMatching(/Doubler.*Counter/) };
  await expect(Supervisor.start({ peers: 1, machine })).rejects.toMatchObject(refusal);
  const shared = { peers: 1, machine, directory: temporaryFolder(), attach: true } as const;
  await expect(Supervisor.start(shared)).rejects.toMatchObject(refusal);
  await expect(simulate({ machine, seeds: [1, 1] })).rejects.toMatchObject(refusal);
});

test("a class without a module of its own is refused before anything starts", async () => {
  const { Counter } = await load();
  class Inheriting extends Counter {}
  const bundled = Object.assign(class {}, { module: undefined });
  const refusal = { code: "ERR_INVALID_OPTION", message: expect.stringContaining("static module = import.meta.url") };
  for (const machine of [Inheriting, { module: Inheriting }, bundled, class {}]) {
    expect(() => parseOptions({ machine })).toThrow(expect.objectContaining(refusal));
  }
});

test("a subclass differs from its base of the same name, and no compiler's name for an anonymous class counts", () => {
  const named = (name: string, Base?: new () => object) =>
    Object.defineProperty(Base ? class extends Base {} : class {}, "name", { value: name });
  const Base = named("Counter");
  const refusal = expect.objectContaining({ code: "ERR_MACHINE_MODULE" });
  expect(() => checkExport(describeClass(named("Counter", Base)), Base, "file:///counter.ts")).toThrow(refusal);
  for (const name of ["", "default_1", "counter_default", "__vite_ssr_export_default__"]) {
    expect(describeClass(named(name))).toEqual(describeClass(named("default")));
  }
});
