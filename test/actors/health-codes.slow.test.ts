import * as fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readIdentity } from "../../src/cluster/directory/identity-file.ts";
import { RECENT_MS } from "../../src/cluster/monitoring/incidents.ts";
import { forReading } from "../../src/cluster/options/supervisor-options.ts";
import { type HealthOptions, type ProblemCode, Supervisor, type SupervisorOptions } from "../../src/index.ts";
import { simulateCluster } from "../../src/tools/testing/index.ts";
import { allFollow, PATIENT, raftError, startCluster, temporaryFolder } from "./fixtures/cluster.ts";
import { emptyDirectories, put } from "./fixtures/directories.ts";

// Each problem of a plain cluster appears with its cause, and ends with it.

type Checked = Pick<Supervisor, "health">;
type ObjectCode = "busy" | `${"method" | "tasks" | "queue" | "timers" | "consumer" | "class" | "index"}-${string}`;

interface Row {
  /** The processes that see the problem. */
  readonly seenBy: Checked[];
  readonly options?: HealthOptions;
  cause(): unknown;
  remove(): unknown;
}

const diverging = new URL("./fixtures/diverging.ts", import.meta.url);

/** An owner and a process that is attached to it. */
async function shared(options: SupervisorOptions = {}) {
  const all = { ...(options.directories ? {} : { directory: temporaryFolder() }), ...options, attach: true } as const;
  const owner = await Supervisor.start(all);
  onTestFinished(() => owner.stop());
  const supervisor = owner.supervisor as Supervisor;
  await allFollow(supervisor);
  const attached = await Supervisor.start(all);
  onTestFinished(() => attached.stop());
  return { supervisor, attached, seenBy: [owner, attached], all };
}

async function simulated() {
  const cluster = await simulateCluster();
  onTestFinished(() => cluster.stop());
  const write = () => cluster.propose({ op: "put", key: "k", value: "" });
  await write();
  return { cluster, write };
}

async function archiveOutage(options: HealthOptions): Promise<Row> {
  const url = join(temporaryFolder(), "archive");
  const { supervisor } = await shared({ peers: 1, archive: { url, everyMs: 100 } });
  return {
    seenBy: [supervisor],
    options,
    async cause() {
      fs.renameSync(url, `${url}.away`);
      fs.writeFileSync(url, "");
      await put(supervisor, "unsent");
    },
    remove() {
      fs.rmSync(url);
      fs.renameSync(`${url}.away`, url);
    },
  };
}

/** Two voters whose states differ. A query has changed that of p2. */
async function disputed(remove: (supervisor: Supervisor) => Promise<unknown>): Promise<Row> {
  const { supervisor, seenBy } = await shared({ peers: 2, machine: diverging, scrub: { compare: true } });
  const cause = async () => {
    await supervisor.peer("p2").query("extra", PATIENT);
    await supervisor.scrub();
  };
  return { seenBy, cause, remove: () => remove(supervisor) };
}

/** A cluster that has applied some commands, and whose machine changes while the file `name` exists. */
async function switched(name: string, commands: number) {
  const [directory, folder] = [temporaryFolder(), temporaryFolder()];
  const machine = { module: new URL("./fixtures/switched.ts", import.meta.url), options: folder };
  const options = { directory, machine, snapshotEvery: 0 };
  let supervisor = await startCluster(options);
  await Promise.all(Array.from({ length: commands }, () => supervisor.propose(null)));
  return {
    seenBy: [{ health: (options?: HealthOptions) => supervisor.health(options) }],
    snapshot: () => supervisor.snapshot(),
    turnOn: () => fs.writeFileSync(join(folder, name), ""),
    turnOff: () => fs.rmSync(join(folder, name)),
    async restart(meanwhile: () => void) {
      await supervisor.stop();
      meanwhile();
      supervisor = await startCluster(options);
    },
  };
}

const ROWS: Record<Exclude<ProblemCode, ObjectCode>, Record<string, () => Promise<Row>>> = {
  stopped: {
    async "a new start"() {
      const { attached, all } = await shared({ peers: 1 });
      const seenBy: Checked[] = [attached];
      const remove = async () => {
        const again = await Supervisor.start(all);
        onTestFinished(() => again.stop());
        seenBy[0] = again;
      };
      return { seenBy, cause: () => attached.stop(), remove };
    },
  },
  "calls-fail": {
    async "the end of a partition"() {
      const { supervisor, seenBy } = await shared();
      const cause = () => supervisor.faults.partition(["p1"], ["p2"], ["p3"]);
      return { seenBy, options: { timeoutMs: 200 }, cause, remove: () => supervisor.faults.heal() };
    },
  },
  "peer-down": {
    async "free space"() {
      const { supervisor, seenBy } = await shared();
      const cause = async () => {
        await supervisor.faults.disk("p2", { fail: "full" });
        await put(supervisor, "refused by p2");
      };
      return { seenBy, cause, remove: () => supervisor.faults.disk("p2", {}) };
    },
  },
  "peer-lagging": {
    async "the end of an isolation"() {
      const { cluster, write } = await simulated();
      const cause = async () => {
        await cluster.faults.isolate((await cluster.leader()).id === "p1" ? "p2" : "p1");
        await write();
        await cluster.clock.advance(31_000);
      };
      const remove = () => cluster.faults.heal().then(() => cluster.clock.advance(2_000));
      return { seenBy: [cluster], cause, remove };
    },
  },
  "peer-damaged": {
    "a restart that rebuilds the state": () =>
      disputed(async (supervisor) => {
        await supervisor.peer("p2").crash();
        await supervisor.peer("p2").start();
      }),
    "the removal of the other side": () => disputed((supervisor) => supervisor.removePeer("p2")),
  },
  "peer-replaying": {
    async "the last entry"() {
      const { seenBy, restart, turnOn, turnOff } = await switched("slow", 3_000);
      return { seenBy, options: { timeoutMs: 200 }, cause: () => restart(turnOn), remove: turnOff };
    },
  },
  "results-differ": {
    async "the removal of one side"() {
      const { supervisor, seenBy } = await shared({ peers: 2, machine: diverging });
      const cause = async () => {
        await supervisor.peer("p2").query("extra", PATIENT);
        await supervisor.propose("count", PATIENT);
      };
      return { seenBy, cause, remove: () => supervisor.removePeer("p2") };
    },
  },
  "snapshot-failed": {
    async "a snapshot that succeeds"() {
      const { seenBy, snapshot, turnOn, turnOff } = await switched("no-snapshot", 1);
      const cause = () => {
        turnOn();
        return raftError(snapshot());
      };
      const remove = () => {
        turnOff();
        return snapshot();
      };
      return { seenBy, cause, remove };
    },
  },
  "repair-failed": {
    async "the return of the store"() {
      const { supervisor, seenBy } = await shared({ peers: 2, repair: true });
      const [peer, folder, moved] = [supervisor.peer("p2"), join(supervisor.directory, "p2"), temporaryFolder()];
      const cause = async () => {
        await peer.stop();
        fs.renameSync(folder, join(moved, "p2"));
        await raftError(peer.start());
      };
      const remove = () => {
        fs.rmSync(folder, { recursive: true, force: true });
        fs.renameSync(join(moved, "p2"), folder);
        return peer.start();
      };
      return { seenBy, options: { timeoutMs: 200 }, cause, remove };
    },
  },
  "replacement-unfinished": {
    async "a start that can finish it"() {
      const directory = temporaryFolder();
      const start = async (options: SupervisorOptions = { directory, peers: 1 }) => {
        const supervisor = await Supervisor.start(options);
        onTestFinished(() => supervisor.stop());
        return supervisor;
      };
      let supervisor = await start();
      const cause = async () => {
        await supervisor.faults.hold({ to: (await supervisor.addPeer({ learner: true })).id });
        await put(supervisor, "not sent to p2");
        supervisor.replacePeer("p1").catch(() => {});
        await expect.poll(() => readIdentity(directory).successions).toHaveLength(1);
        await supervisor.stop();
        // Any other start may have finished the replacement before a test can stop the successor.
        supervisor = await start(forReading({ directory, peers: 1 }));
      };
      const remove = async () => {
        await supervisor.stop();
        supervisor = await start();
      };
      const seenBy = [{ health: (options?: HealthOptions) => supervisor.health(options) }];
      return { seenBy, cause, remove };
    },
  },
  placement: {
    async "a third voter"() {
      const directories = emptyDirectories();
      const { supervisor } = await shared({ directories });
      const remove = () => supervisor.addPeer({ directory: directories[2] });
      return { seenBy: [supervisor], cause: () => supervisor.removePeer("p3"), remove };
    },
  },
  elections: {
    async "ten quiet minutes"() {
      const { cluster, write } = await simulated();
      const cause = async () => {
        for (let election = 0; election < 6; election++) {
          await cluster.faults.isolate(await cluster.leader());
          await cluster.clock.advance(3_000);
          await cluster.faults.heal();
          await cluster.clock.advance(3_000);
          await write();
        }
      };
      return { seenBy: [cluster], cause, remove: () => cluster.clock.advance(RECENT_MS) };
    },
  },
  "disk-low": {
    async "a smaller folder"() {
      const { supervisor } = await shared({ peers: 1 });
      const sparse = join(supervisor.directory, "p1", "sparse");
      const cause = () => {
        const { bavail, bsize } = fs.statfsSync(supervisor.directory);
        fs.writeFileSync(sparse, "");
        fs.truncateSync(sparse, bavail * bsize);
      };
      return { seenBy: [supervisor], cause, remove: () => fs.rmSync(sparse) };
    },
  },
  "archive-lag": { "the return of the archive": () => archiveOutage({ overdueMs: 500 }) },
  "archive-failed": { "the return of the archive": () => archiveOutage({}) },
};

async function codesOf(cluster: Checked, options: HealthOptions = PATIENT): Promise<string[]> {
  return (await cluster.health(options)).problems.map(({ code }) => code);
}

const cases = Object.entries(ROWS).flatMap(([code, rows]) =>
  Object.entries(rows).map(([end, arrange]) => ({ code, end, arrange })),
);

test.for(cases)("$code ends with $end", async ({ code, arrange }) => {
  const { seenBy, options, cause, remove } = await arrange();
  const expectGone = async () => {
    for (const cluster of seenBy)
      await expect.poll(() => codesOf(cluster, { ...options, ...PATIENT })).not.toContain(code);
  };
  await expectGone();
  await cause();
  for (const cluster of seenBy) await expect.poll(() => codesOf(cluster, options)).toContain(code);
  await remove();
  await expectGone();
});

test("an attached process does not warn of a new peer that could not be added", async () => {
  const machine = {
    module: new URL("../cluster/directory/fixtures/made-once.ts", import.meta.url),
    options: { claim: "" },
  };
  machine.options.claim = join(temporaryFolder(), "claim");
  const directory = temporaryFolder();
  const options = { directory, machine, peers: 1, attach: true } as const;
  await using owner = await Supervisor.start(options);
  fs.rmdirSync(machine.options.claim);
  await using attached = await Supervisor.start(options);
  fs.mkdirSync(machine.options.claim, { recursive: true });
  const events = attached.events();
  await raftError((owner.supervisor as Supervisor).addPeer());
  for await (const { type } of events) if (type === "crash") break;
  expect(await codesOf(attached)).not.toContain("peer-down");
});
