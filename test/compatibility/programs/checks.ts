import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Supervisor } from "flotilla";
import { startEtcd } from "flotilla/etcd";
import { Host } from "flotilla/hosts";
import { simulate } from "flotilla/testing";

// The check of replays, a host's health, and solo runs on a fixed date.

const PATIENT = { timeoutMs: 60_000 };
const machine = new URL("./tally-machine.js", import.meta.url);

const directory = mkdtempSync(join(tmpdir(), "flotilla-program-"));
for (const [start, checkReplay] of [true, true, false].entries()) {
  const supervisor = await Supervisor.start({ machine, directory, checkReplay });
  assert.equal((await supervisor.session().propose({ add: 1 }, PATIENT)).result, start + 1);
  const { problems } = await supervisor.health();
  assert(problems.every(({ code }) => code !== "replay-differs"));
  await supervisor.stop();
}
rmSync(directory, { recursive: true });

const server = await startEtcd({ peers: 1 });
const host = await Host.start({ name: "one", machine, etcd: { hosts: server.hosts, prefix: "tally/" } });
assert(Array.isArray((await host.health()).problems));
await host.stop();
await server.stop();

const report = await simulate({ machine, seeds: [1, 2], forMs: 200, soloDate: "2026-01-01" });
assert.deepEqual(report.failures, []);
