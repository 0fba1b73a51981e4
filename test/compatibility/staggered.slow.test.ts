import { join } from "node:path";
import { expect, test } from "vitest";
import * as flotilla from "../../src/index.ts";
import { etcdMachine } from "../../src/services/etcd/index.ts";
import { inspectStore } from "../../src/storage/inspection/inspect-store.ts";
import { unpackAside } from "./open-states.ts";
import { farmOf, STAGGERED_OPTIONS } from "./staggered.ts";
import { ARGUMENT, LEDGER, type Ledger } from "./states.ts";
import { keep, versionsOf } from "./versions.ts";

// After an upgrade, each peer replays the log from its own saved state. So the replicas stay equal only if every old
// command writes the bytes that it wrote before, or a migration removes the difference.

const PEERS = ["p1", "p2", "p3"];
const logger = { debug() {}, info() {}, warn() {}, error() {} };

/** Unpacks a directory, and checks that its peers have not all saved at the same entry. */
async function unpackStaggered(file: string): Promise<string> {
  const directory = unpackAside(file);
  const reports = await Promise.all(PEERS.map((peer) => inspectStore(join(directory, peer))));
  expect(new Set(reports.map(({ applied }) => applied?.index)).size).toBeGreaterThan(1);
  return directory;
}

async function expectEqualReplicas(supervisor: flotilla.Supervisor): Promise<void> {
  for (const peer of supervisor.peers) await expect.poll(async () => (await peer.status()).state).toBe("up");
  const { findings } = await supervisor.scrub();
  expect(findings.filter(({ outcome }) => outcome !== "sound")).toEqual([]);
  expect(findings).toHaveLength(2 * PEERS.length);
}

async function checkFarm(directory: string): Promise<void> {
  // The classes declare no index, and no timer runs, so nothing overwrites what the replay has left.
  await using farm = await flotilla.open(farmOf(flotilla, 2), { directory, logger, runTimers: false });
  await expectEqualReplicas(farm.supervisor);
  expect(await farm.Cow.get("kept 2").count()).toBe(1);
}

/** Formats 7 and 10 have a part in `migrateState`, and 11, 12, 13 and 15 are replayed by `Rules` of their own. */
const OWN_CODE = ["a59e1bf", "efff7d5", "09d8e6b", "456e380", "c036d23", "86f1005"];

test.each(versionsOf("staggered-objects", OWN_CODE))("the objects of %s have equal replicas after a kill", (version) =>
  keep("stored", version, async () => checkFarm(await unpackStaggered(`staggered-objects.${version}.tar.br`))),
);

test("replicas that differ since efff7d5 upgraded them are equal", () =>
  checkFarm(unpackAside("staggered-upgraded.efff7d5.tar.br")));

test("an object of format 1, which is converted, has equal replicas after a kill", async () => {
  const directory = unpackAside("ledger-killed.1e97b49.tar.br");
  await using ledger = await flotilla.replicate<typeof Ledger>(LEDGER, { directory, argument: ARGUMENT, logger });
  await expectEqualReplicas(ledger.supervisor);
});

const MACHINES = { map: flotilla.durableKeyValueMap, etcd: etcdMachine };

for (const [name, machine] of Object.entries(MACHINES)) {
  test.each(versionsOf(`staggered-${name}`))(`the ${name} of %s has equal replicas after a kill`, (version) =>
    keep("stored", version, async () => {
      const directory = await unpackStaggered(`staggered-${name}.${version}.tar.br`);
      await using supervisor = await flotilla.Supervisor.start({ directory, machine, ...STAGGERED_OPTIONS });
      await expectEqualReplicas(supervisor);
    }),
  );
}
