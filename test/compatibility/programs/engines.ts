import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type SharedCluster, Supervisor } from "flotilla";
import { startEtcd } from "flotilla/etcd";
import { Host } from "flotilla/hosts";
import { simulateCluster } from "flotilla/testing";

// One state machine in an owner and an attached cluster, on hosts, and in virtual time.

const PATIENT = { timeoutMs: 60_000 };
const machine = new URL("./tally-machine.js", import.meta.url);

/** Writes through one engine, and watches through the other. */
async function play(writer: SharedCluster | Host, reader: SharedCluster | Host): Promise<void> {
  const totals = reader.watch("total");
  assert.equal((await totals.next()).value, 0);
  assert.equal((await writer.session().propose({ add: 5 }, PATIENT)).result, 5);
  assert.equal((await totals.next()).value, 5);
  await totals.return(undefined);
}

const directory = mkdtempSync(join(tmpdir(), "flotilla-program-"));
const owner = await Supervisor.start({ machine, directory, attach: true });
const attached = await Supervisor.start({ machine, directory, attach: true });
await play(attached, owner);
await owner.stop();
assert.equal(await attached.query("total", PATIENT), 5);
assert(Array.isArray((await attached.health()).problems));
await attached.stop();
rmSync(directory, { recursive: true });

const server = await startEtcd({ peers: 1 });
const etcd = { hosts: server.hosts, prefix: "tally/" };
const one = await Host.start({ name: "one", machine, etcd });
const other = await Host.start({ name: "other", machine, etcd });
await play(one, other);
await one.stop();
await other.stop();
await server.stop();

const simulated = await simulateCluster({ machine, peers: 3, seed: 1 });
await (await simulated.checkOneLeader()).crash();
assert.equal((await simulated.session().propose({ add: 2 })).result, 2);
await simulated.stop();
