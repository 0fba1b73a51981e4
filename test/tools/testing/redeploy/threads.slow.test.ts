import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";
import { spawnCluster } from "../../../../src/tools/testing/index.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { compiled } from "../../../built/compiled.ts";
import { isSoak } from "../../../built/seed.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { KILL, machinesOf, PATIENT, redeploys } from "./cases.ts";

// Otherwise only a cluster's first machine would be replaced by its compiled module, which has another hash.
const machines = machinesOf((file) => compiled(`test/tools/testing/redeploy/fixtures/${file}`));
const { wallet, till } = machines;

/** For the cases that are not about replication. */
const peers = isSoak() ? 3 : 1;

useReusedThreads();
redeploys(spawnCluster, machines, peers);

it("keeps the members that have changed, and ends a procedure that is in progress", async () => {
  await using cluster = await spawnCluster({ machine: till() });
  await cluster.session().propose(5, PATIENT);
  await cluster.replacePeer("p1");
  await cluster.addPeer({ id: "spare", learner: true });
  await cluster.disconnect("spare");
  await cluster.session().propose(5, PATIENT);
  // It waits for the isolated learner.
  const snapshot = cluster.snapshot().catch((error: unknown) => error);
  const { configuration } = cluster;
  await cluster.redeploy(till({ version: 2 }), { kill: true });
  expect(await snapshot).toMatchObject({ code: "ERR_STOPPED" });
  expect(cluster.configuration).toEqual(configuration);
  await cluster.connect("spare");
  await cluster.promotePeer("spare");
  const added = await cluster.addPeer();
  expect(await added.query("total", PATIENT)).toBe(1_000);
});

it("replays with the previous machine's modules, although its file and an import were edited in place", async () => {
  const folder = temporaryFolder();
  const machine = pathToFileURL(join(folder, "wallet.mjs"));
  const write = (factor: number, fee: number) => {
    writeFileSync(join(folder, "fee.mjs"), `export default ${fee};`);
    const apply = `apply(cents) { return (this.state += ${factor} * cents - fee); }`;
    writeFileSync(machine, `import fee from "./fee.mjs"; export default class { state = 0; ${apply} }`);
  };
  write(1, 1);
  await using cluster = await spawnCluster({ machine });
  await cluster.session().propose(10, PATIENT);
  write(100, 2);
  await cluster.redeploy(machine, KILL);
  expect((await cluster.session().propose(10, PATIENT)).result).toBe(9 + 998);
});

it("loads a previous machine again whose module is no file", async () => {
  const withFee = (fee: number) =>
    new URL(`data:text/javascript,export default class { state = 0; apply(n) { return (this.state += n - ${fee}); } }`);
  await using cluster = await spawnCluster({ machine: withFee(1), peers });
  await cluster.session().propose(10, PATIENT);
  await cluster.redeploy(withFee(2), KILL);
  expect((await cluster.session().propose(10, PATIENT)).result).toBe(17);
});

it("refuses to replay with an edited file, if the previous machine's modules are not kept", async () => {
  const fee = pathToFileURL(join(temporaryFolder(), "fee.mjs"));
  const source = `import fee from "${fee}"; export default class { state = 0; apply(n) { return (this.state += n - fee); } }`;
  const machine = new URL(`data:text/javascript,${encodeURIComponent(source)}`);
  writeFileSync(fee, "export default 1;");
  await using cluster = await spawnCluster({ machine, peers, reuseThreads: false });
  await cluster.wait((await cluster.session().propose(10, PATIENT)).index, peers);
  writeFileSync(fee, "export default 2;");
  await expect(cluster.redeploy(machine, KILL)).rejects.toThrow(/cannot apply its last commands: .* was edited/);
});

it("starts a thread for each peer, but none for the supervisor", async () => {
  await using cluster = await spawnCluster({ machine: wallet(), peers, reuseThreads: false });
  // The event reports only the threads that this thread starts.
  const onWorker = vi.fn();
  process.on("worker", onWorker);
  onTestFinished(() => void process.off("worker", onWorker));
  await cluster.redeploy(wallet({ version: 2 }));
  expect(onWorker).not.toHaveBeenCalled();
  expect((await cluster.peer("p1").status()).incarnation).toBe(2);
});

it("ends with ERR_STOPPED if the cluster is stopped while the new peers wait for a leader", async () => {
  await using cluster = await spawnCluster({ machine: till() });
  await cluster.session().propose(5, PATIENT);
  await cluster.faults.partition(["p1"], ["p2"], ["p3"]);
  const deploy = cluster.redeploy(till({ version: 2 }), { restored: true }).catch((error: unknown) => error);
  await expect.poll(async () => (await cluster.peer("p1").status()).incarnation).toBe(2);
  await cluster.stop();
  expect(await deploy).toMatchObject({ code: "ERR_STOPPED" });
});
