import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Supervisor } from "flotilla";
import type { Command as Page } from "./pages-machine.ts";

// State machines of one's own, of both kinds.

const PATIENT = { timeoutMs: 60_000 };
const folder = mkdtempSync(join(tmpdir(), "flotilla-program-"));

const tally = { module: new URL("./tally-machine.js", import.meta.url), options: { first: 10 } };
const counting = await Supervisor.start({ peers: 2, directory: join(folder, "tally"), machine: tally });
const events = counting.events();
assert.equal((await counting.propose({ add: 5 }, PATIENT)).result, 15);
assert.equal(await counting.query("total", PATIENT), 15);
assert.deepEqual(await counting.query("calls", PATIENT), ["applyEncoded", "prepareQuery"]);
const [peer] = counting.peers;
await peer?.snapshot();
await counting.propose({ break: true }, PATIENT);
const leader = await counting.leader();
await assert.rejects(leader.snapshot(), { code: "ERR_MACHINE_THREW" });
for await (const event of events) if (event.type === "snapshot-failed") break;
await counting.stop();
const restored = await Supervisor.start({ peers: 2, directory: join(folder, "tally"), machine: tally });
assert.equal(await restored.query("total", PATIENT), 15);
await restored.stop();

const directory = join(folder, "pages");
const pages = (version: number) => ({
  module: new URL("./pages-machine.js", import.meta.url).href,
  options: { version },
});
const write = (name: string, text?: string): Page => (text === undefined ? { name } : { name, text });
const writing = await Supervisor.start({ peers: 1, directory, machine: pages(1) });
for (const name of ["a", "b", "bc", "c"]) {
  assert.equal((await writing.propose(write(name, name), PATIENT)).result, true);
}
assert.equal((await writing.propose(write("c"), PATIENT)).result, true);
await assert.rejects(writing.propose(write("a", ""), PATIENT), { code: "ERR_MACHINE_THREW", outcome: "applied" });
await writing.stop();
const migrated = await Supervisor.start({ peers: 1, directory, machine: pages(2) });
const found = await migrated.query<{ readonly openedAt: number; readonly pages: object }>(
  { prefix: "b", from: "b", to: "c" },
  PATIENT,
);
assert(found.openedAt > 0);
assert.deepEqual(found.pages, { b: "b, of version 1", bc: "bc, of version 1" });
await migrated.stop();
rmSync(folder, { recursive: true });
