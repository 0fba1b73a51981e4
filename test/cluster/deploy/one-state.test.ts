import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, inject, it } from "vitest";
import { checksOf } from "../../../src/cluster/deploy/checks.ts";
import type { VersionReport } from "../../../src/cluster/deploy/stored-versions.ts";
import { VersionAdmission } from "../../../src/cluster/deploy/version-admission.ts";
import type { StateReader, StateWriter, Supervisor, SupervisorOptions } from "../../../src/index.ts";
import type { AnyStateMachine } from "../../../src/machine/state-machine.ts";
import { simulateCluster, type TestCluster } from "../../../src/tools/testing/index.ts";
import { allUp, PATIENT, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { kill } from "../../machine/fixtures/releases.ts";
import Wallet from "../../tools/testing/redeploy/fixtures/wallet.ts";

/** What each peer has, once it has applied a new deposit of 100. */
async function totalsAfterDeposit(cluster: Supervisor | TestCluster, peers = cluster.peers): Promise<unknown[]> {
  const { index: minIndex } = await cluster.session().propose(100, PATIENT);
  return Promise.all(peers.map((peer) => peer.query("total", { ...PATIENT, consistency: "local", minIndex })));
}

describe("the decision", () => {
  /** A store with a state of this entry, whose log has commands of the code `old` up to entry 50. */
  function stored(index: number, { code = "new", isDurable = false, acceptedAt = 0 } = {}): VersionReport {
    const mark = { version: 0, previous: 0, code: "old" };
    const acceptance = { index: acceptedAt, mark: { ...mark, code, accepts: true as const }, lastCommand: 0 };
    return {
      machine: { version: 0, appliesSince: 0, inheritsVersion: false, canMigrate: false, isDurable, code },
      state: { index, version: 0, commandVersion: 0, commandCode: "old" },
      runs: [
        { index: 0, mark: undefined, lastCommand: 0 },
        { index: 2, mark, lastCommand: 50 },
        ...(acceptedAt > 0 ? [acceptance] : []),
      ],
    };
  }

  function start(checksCode: boolean, voters: readonly VersionReport[], learners: readonly VersionReport[] = []) {
    const admission = new VersionAdmission(() => {});
    const reports = [...voters, ...learners];
    for (const [at, report] of reports.entries()) admission.opened(`p${at}`, report, at < voters.length);
    const admit = (name: string) => {
      admission.admit(name, 3, checksOf(checksCode));
      return admission.oneStateOf(name);
    };
    const terms = reports.map((_, at) => admit(`p${at}`));
    const open = (name: string, report: VersionReport) => {
      admission.opened(name, report, true);
      return admit(name)?.minStateIndex;
    };
    return { terms, awaited: terms.map((one) => one?.minStateIndex), open };
  }

  it("keeps the newest state of a voter, and replaces a later one by a later one still", () => {
    const { awaited, open } = start(false, [stored(30), stored(40), stored(40)], [stored(45)]);
    expect(awaited).toEqual([40, 0, 0, 46]);
    expect(open("late", stored(50))).toBe(51);
    // The source restarts from a snapshot that it has taken since.
    expect(open("p1", stored(60))).toBe(0);
  });

  it("shares the evidence of the starting peers, unless a start has accepted other results without them", () => {
    const sharedWithFirst = (...reports: VersionReport[]) => {
      const admission = new VersionAdmission(() => {});
      const environment = { timeZone: "UTC", locale: "en", node: "v26" };
      const open = (report: VersionReport, first: number) =>
        admission.opened(`p${first}`, report, true, { first, words: new Int32Array(), environment });
      reports.forEach(open);
      admission.admit("p0", 3, checksOf(true));
      open(stored(40, { code: "old" }), 3);
      return admission.evidenceFor("p0").map(({ first }) => first);
    };
    const [plain, accepting] = [stored(40, { code: "old" }), stored(40, { code: "old", acceptedAt: 51 })];
    expect(sharedWithFirst(plain, plain, plain)).toEqual([1, 2]);
    expect(sharedWithFirst(accepting, plain, accepting)).toEqual([2]);
  });

  describe.for([{ isDurable: false }, { isDurable: true }])("with the same hash and isDurable: $isDurable", (kind) => {
    const storesAt = (...indexes: number[]) => indexes.map((index) => stored(index, { code: "old", ...kind }));

    it("sends nothing if nothing is replayed", () => {
      expect(start(false, storesAt(50, 51, 52)).awaited).toEqual([0, 0, 0]);
    });

    it("sends the newest state only if the start accepts other code", () => {
      expect(start(false, storesAt(30, 40, 50)).awaited).toEqual([50, 50, 0]);
      expect(start(true, storesAt(30, 40, 50)).awaited).toEqual([0, 0, 0]);
    });
  });

  it("is repeated by an ordinary start that finds states from before the acceptance", () => {
    const { terms } = start(true, [stored(30), stored(40, { acceptedAt: 51 })]);
    expect(terms).toEqual([
      { accepts: true, minStateIndex: 40 },
      { accepts: true, minStateIndex: 0 },
    ]);
  });

  it("admits other code exactly if a voter's state includes all commands", () => {
    expect(start(true, [stored(30), stored(40), stored(50)]).awaited).toEqual([50, 50, 0]);
    const refusal = expect.objectContaining({ code: "ERR_MACHINE_MODULE" });
    expect(() => start(true, [stored(30), stored(40), stored(49)], [stored(50)])).toThrow(refusal);
  });
});

class DurableWallet {
  readonly durable = true;
  fee = 0;
  apply(cents: number, _context: unknown, state: StateWriter): void {
    state.put("total", this.query("total", state) + cents - this.fee);
  }
  query(key: string, state: StateReader): number {
    return (state.get(key) as number | undefined) ?? 0;
  }
}
class DurableWithFee extends DurableWallet {
  override fee = 1;
}
class WithFee extends Wallet {
  constructor() {
    super({ fee: 1 });
  }
}

describe.for<{ kind: string; before: new () => AnyStateMachine; after: new () => AnyStateMachine }>([
  { kind: "in memory", before: Wallet, after: WithFee },
  { kind: "durable", before: DurableWallet, after: DurableWithFee },
])("a simulated machine, $kind", ({ before, after }) => {
  const options = { machine: before, checkReplay: false, snapshotEvery: 0 };

  it.for(["p1", "p2", "p3"])("continues from the snapshot of %s, whose log is too short to win", async (source) => {
    await using cluster = await simulateCluster({ ...options, seed: inject("seed") });
    const others = cluster.peers.filter(({ id }) => id !== source);
    for (const peer of others)
      await peer
        .stop()
        .then(() => totalsAfterDeposit(cluster, []))
        .then(() => peer.start());
    await totalsAfterDeposit(cluster);
    await cluster.peer(source).snapshot();
    await cluster.peer(source).stop();
    await totalsAfterDeposit(cluster, []);
    await cluster.redeploy(after, { kill: true });
    const totals = await totalsAfterDeposit(cluster);
    // A durable machine may have written the last deposit back.
    expect(totals).toBeOneOf([[498, 498, 498], ...(before === Wallet ? [] : [[499, 499, 499]])]);
  });

  it.for([0, 1, 2, 3, 5, 8, 13, 21, 50])("has one state after a second kill %d ms later", async (ms) => {
    await using cluster = await simulateCluster({ ...options, seed: inject("seed") + ms });
    await totalsAfterDeposit(cluster);
    await cluster.peer("p1").stop();
    await totalsAfterDeposit(cluster, []);
    await cluster.peer("p3").query("total", PATIENT);
    await cluster.peer("p3").snapshot();
    await cluster.redeploy(after, { kill: true });
    await cluster.clock.advance(ms);
    await cluster.redeploy(after, { kill: true });
    expect(await totalsAfterDeposit(cluster)).toEqual([299, 299, 299]);
  });
});

const source = (fee: number) => `export default class {
  total = 0;
  apply(cents) { this.total += cents - ${fee}; }
  query() { return this.total; }
  snapshot() { return Buffer.from(String(this.total)); }
  restore(chunks) { this.total = Number(Buffer.concat([...chunks]).toString()); }
}`;

/** An app on threads whose machine's file can be edited. */
function appOnThreads() {
  const [folder, directory] = [temporaryFolder(), temporaryFolder()];
  const machine = join(folder, "wallet.mjs");
  const defaults = {
    directory,
    machine,
    restart: false,
    repair: false,
    durability: "process",
    snapshotEvery: 0,
  } as const;
  const start = (options: SupervisorOptions = {}) => startCluster({ ...defaults, ...options });
  return { folder, directory, machine, start };
}

it("on threads, a peer that was absent with the newest snapshot gets the others' state when it returns", async () => {
  const { folder, directory, machine, start } = appOnThreads();
  writeFileSync(machine, source(0));
  const first = await start();
  await allUp(first);
  for (const peer of first.peers) await totalsAfterDeposit(first).then(() => peer.snapshot());
  await kill(first);

  writeFileSync(machine, source(1));
  const [home, away] = [join(directory, "p3"), join(folder, "p3")];
  renameSync(home, away);
  const second = await start({ checkReplay: false });
  expect(await totalsAfterDeposit(second, second.peers.slice(0, 2))).toEqual([398, 398]);
  await second.peer("p2").snapshot();
  await kill(second);

  rmSync(home, { recursive: true, force: true });
  renameSync(away, home);
  expect(await totalsAfterDeposit(await start())).toEqual([497, 497, 497]);
});

it("on threads, a durable peer that was down does not replay with a package that has changed", async () => {
  const { folder, machine, start } = appOnThreads();
  const fees = join(folder, "node_modules", "fees");
  mkdirSync(fees, { recursive: true });
  writeFileSync(join(fees, "index.js"), "exports.fee = 0;");
  writeFileSync(
    machine,
    `import { fee } from "fees";
    export default class {
      durable = true;
      apply(cents, _context, state) { state.put("total", (state.get("total") ?? 0) + cents - fee); }
      query(key, state) { return state.get(key); }
    }`,
  );
  const first = await start();
  await allUp(first);
  await totalsAfterDeposit(first);
  await first.peer("p3").snapshot();
  await first.peer("p3").stop();
  await totalsAfterDeposit(first, first.peers.slice(0, 2));
  await first.stop();

  writeFileSync(join(fees, "index.js"), "exports.fee = 1;");
  // A reused thread would still have the old package.
  const second = await start({ checkReplay: false, reuseThreads: false });
  expect(await totalsAfterDeposit(second)).toEqual([299, 299, 299]);
});

it("on threads, a start rejects if the only peer whose state is not stale cannot restore it", async () => {
  const { machine, start } = appOnThreads();
  writeFileSync(machine, source(0));
  const first = await start();
  await allUp(first);
  await totalsAfterDeposit(first);
  await first.peer("p3").snapshot();
  await kill(first);

  writeFileSync(machine, source(0).replace("restore(chunks) {", '$& throw new Error("a new bug");'));
  await expect(start()).rejects.toMatchObject({
    code: "ERR_MACHINE_THREW",
    message: expect.stringMatching(/a new bug.*p3/),
  });
});
