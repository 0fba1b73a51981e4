import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { KeyValueMap } from "../../src/cluster/kv/map/key-value.ts";
import { restore } from "../../src/index.ts";
import { declarationOf } from "../../src/machine/release/versions.ts";
import { simulateCluster } from "../../src/tools/testing/index.ts";
import { PATIENT, raftError, startCluster, temporaryFolder } from "../actors/fixtures/cluster.ts";
import {
  balanceOf,
  deploy as deployRelease,
  forgetCode,
  kill,
  pay,
  type Release,
  walletOf,
} from "./fixtures/releases.ts";

const ONE = { peers: 1 } as const;

/** A verification would start a process for each peer at each restart. */
const deploy: typeof deployRelease = (directory, release, options) =>
  deployRelease(directory, release, { verify: false, ...options });

/** A directory in which a release has accepted these payments, and was killed before any snapshot. It lacks their code. */
async function killedAfter(release: Release, payments: number[], options = {}): Promise<string> {
  const directory = temporaryFolder();
  const supervisor = await deploy(directory, release, { snapshotEvery: 0, ...options });
  await pay(supervisor, ...payments);
  await kill(supervisor);
  forgetCode(directory);
  return directory;
}

describe("without appliesSince", () => {
  test("a higher version is refused after a kill, and starts once the previous release has stopped", async () => {
    const directory = await killedAfter({ version: 1 }, [100]);
    expect((await raftError(deploy(directory, { version: 2 }))).message).toMatch(/commands of version 1 .* stop\(\)/);
    await (await deploy(directory, { version: 1 })).stop();
    const second = await deploy(directory, { version: 2 });
    expect([await balanceOf(second), second.warnings]).toMatchObject([{ total: 99, versions: [1] }, []]);
  });

  test("the refusal leads out through a release that applies the commands, but has accepted none", async () => {
    const directory = await killedAfter({ version: 1 }, [100], ONE);
    const between = { version: 2, appliesSince: 1 };
    await (await deploy(directory, between, ONE)).stop();
    const { message } = await raftError(deploy(directory, { version: 2 }, ONE));
    expect(message).toContain("another that applies version 1, call snapshot(), and end it with stop()");
    const again = await deploy(directory, between, ONE);
    await again.snapshot(PATIENT);
    await again.stop();
    expect((await balanceOf(await deploy(directory, { version: 2 }, ONE))).versions).toEqual([1]);
  });

  test("a subclass of the map replays the map's commands, unless it has a version of its own", () => {
    class Inheriting extends KeyValueMap {}
    class Versioned extends KeyValueMap {
      override readonly version = 10;
    }
    const oldest = [new Inheriting(), new Versioned()].map((machine) => declarationOf(machine).appliesSince);
    expect(oldest).toEqual([0, 10]);
  });

  test.each(["2", 1.5, -1, "1.0.0"])("a durable state with the version %j is stored and opens", async (version) => {
    const release = { durable: true, version, migration: "missing", ignoresContext: true } as Release;
    const directory = temporaryFolder();
    const first = await deploy(directory, release, ONE);
    await pay(first, 100);
    await first.snapshot(PATIENT);
    await first.stop();
    expect((await balanceOf(await deploy(directory, release, ONE))).versions).toHaveLength(1);
  });

  test("a migrate that could never run is refused", async () => {
    const release = { durable: true, version: "1.0.0" } as unknown as Release;
    expect((await raftError(deploy(temporaryFolder(), release, ONE))).message).toMatch(/migrate would never run/);
  });
});

describe("a migration", () => {
  const next = { durable: true, version: 2 };

  /** A directory in which version 1 has accepted a payment, and has taken a snapshot. */
  async function snapshotted(options = {}): Promise<string> {
    const directory = temporaryFolder();
    const first = await deploy(directory, { durable: true, version: 1 }, options);
    await pay(first, 100);
    await first.snapshot(PATIENT);
    await first.stop();
    return directory;
  }

  test("is stored on every peer when the start resolves, so the next release may drop its step", async () => {
    const directory = await snapshotted();
    // No write-back is due within five seconds.
    const timing = { electionMs: [1_000, 1_100], restart: false } as const;
    await kill(await startCluster({ directory, machine: walletOf(next), durability: "process", ...timing }));
    const third = await deploy(directory, { ...next, version: 3, migration: "latest" });
    const migrations = [
      { from: 1, to: 2 },
      { from: 2, to: 3 },
    ];
    expect(await balanceOf(third)).toMatchObject({ total: 99, migrations });
    expect(third.warnings).toEqual([]);
  });

  test.each([
    ["fatal", {}],
    ["endless", ONE],
  ] as const)("that is %s fails the start, and the old release goes on", async (migration, options) => {
    const directory = await snapshotted(options);
    const restarting = {
      ...options,
      restart: { backoffMs: [1, 1] },
      stuckMs: migration === "endless" ? 200 : 0,
    } as const;
    expect((await raftError(deploy(directory, { ...next, migration }, restarting))).code).toBe("ERR_GIVEN_UP");
    const back = await deploy(directory, { durable: true, version: 1, appliesSince: 1 }, options);
    expect(await balanceOf(back)).toMatchObject({ total: 99, migrations: [] });
  });

  test.each([
    ["sound", ["sound", "sound", "sound"]],
    ["nondeterministic", expect.not.arrayContaining(["sound"])],
  ] as const)("is followed by a comparison of the states, if it is %s", async (migration, outcomes) => {
    const directory = await snapshotted();
    const findings: string[] = [];
    const note = (_message: unknown, fields: unknown) => {
      const { type, check, outcome } = fields as Record<string, string>;
      if (type === "scrub" && check === "state") findings.push(String(outcome));
    };
    const logger = { debug: note, info: note, warn: note, error: note };
    await deploy(directory, { ...next, migration }, { logger, scrub: false });
    await expect.poll(() => findings).toHaveLength(3);
    expect(findings).toEqual(outcomes);
  });
});

describe("with appliesSince", () => {
  test("a rollback is refused once the new version has a command, and not before", async () => {
    const [old, next] = [1, 2].map((version) => ({ version, appliesSince: 1 })) as [Release, Release];
    const directory = await killedAfter(old, [100], ONE);
    const idle = await deploy(directory, next, ONE);
    await balanceOf(idle);
    await idle.stop();
    await (await deploy(directory, old, ONE)).stop();
    const used = await deploy(directory, next, { ...ONE, snapshotEvery: 0 });
    await pay(used, 100);
    await kill(used);
    const { message } = await raftError(deploy(directory, old, ONE));
    expect(message).toMatch(/commands of version 2 .* this is version 1\. Run version 2/);
  });

  test("a refusal names the oldest version, so that its advice works", async () => {
    const directory = await killedAfter({ version: 1 }, [100], ONE);
    const second = await deploy(directory, { version: 2, appliesSince: 1 }, { ...ONE, snapshotEvery: 0 });
    await pay(second, 100);
    await kill(second);
    forgetCode(directory);
    const { message } = await raftError(deploy(directory, { version: 3, appliesSince: 3 }, ONE));
    expect(message).toMatch(/set appliesSince = 1/);
  });

  test("a misspelt migrate is refused, since the state would skip it for good", async () => {
    const release = { durable: true, version: 2, appliesSince: 1, migration: "misspelt" } as const;
    expect((await raftError(deploy(temporaryFolder(), release, ONE))).message).toMatch(/did you mean migrate/);
  });

  test("a failed migration fails the start, and the old version and a repaired one go on", async () => {
    const old = { durable: true, version: 1 };
    const directory = await killedAfter(old, [100]);
    const failure = await raftError(deploy(directory, { ...old, version: 2, appliesSince: 1, migration: "failing" }));
    expect(failure.message).toMatch(/migrate its state from version 1 to 2: .*a bug in the migration/);
    const back = await deploy(directory, old);
    await pay(back, 100);
    await kill(back);
    // The repaired release replays the mark of the failed deploy, and must not migrate there.
    const repaired = await deploy(directory, { ...old, version: 2, appliesSince: 1 });
    expect(await balanceOf(repaired)).toMatchObject({ total: 198, versions: [1, 1], migrations: [{ from: 1, to: 2 }] });
  });

  test("a peer that has missed a migration, and an old backup, get a warning when they repeat it", async () => {
    const [directory, file, copy] = [temporaryFolder(), join(temporaryFolder(), "backup"), temporaryFolder()];
    const first = await deploy(directory, { durable: true, version: 1 });
    await pay(first, 100);
    await first.snapshot(PATIENT);
    await first.backup(file);
    await first.stop();
    renameSync(join(directory, "p3"), join(copy, "p3"));
    const machine = walletOf({ durable: true, version: 2, appliesSince: 2 });
    await (await startCluster({ directory, machine, durability: "process" })).stop();
    rmSync(join(directory, "p3"), { recursive: true, force: true });
    renameSync(join(copy, "p3"), join(directory, "p3"));
    const next = { durable: true, version: 3, appliesSince: 2 };
    const third = await deploy(directory, next);
    expect(third.warnings).toEqual([
      expect.stringMatching(/repeat an earlier release's migration, from version 1 to 2/),
    ]);
    expect((await balanceOf(third)).total).toBe(99);
    await restore(file, copy);
    expect((await deploy(copy, next)).warnings).toEqual([expect.stringMatching(/from version 1 to 3/)]);
  });

  test.each([1, 2, 3])(
    "a copy that is two versions old is warned of if it is below appliesSince = %i",
    async (appliesSince) => {
      const directory = temporaryFolder();
      const first = await deploy(directory, { durable: true, version: 1, appliesSince: 1 }, ONE);
      await pay(first, 100);
      await first.snapshot(PATIENT);
      await first.stop();
      const { warnings } = await deploy(directory, { durable: true, version: 3, appliesSince }, ONE);
      expect(warnings).toEqual(appliesSince === 1 ? [] : [expect.stringMatching(/from version 1 to 3/)]);
    },
  );

  test.each([false, true])(
    "both releases name the way out if a minority has migrated (members changed: %s)",
    async (hasChanged) => {
      const [directory, old] = [temporaryFolder(), { durable: true, version: 1, appliesSince: 1 }];
      const first = await deploy(directory, old);
      await pay(first, 100);
      if (hasChanged) await first.replacePeer("p3");
      await first.stop();
      const token = join(temporaryFolder(), "token");
      // With restarts, the peer that survives has the time to store its migration.
      const restart = { intensity: 2, periodMs: 60_000 };
      const failed = await raftError(deploy(directory, { ...old, version: 2, token }, { restart }));
      const [, peer = ""] = /Only (\w+) migrated/.exec(failed.message) ?? expect.unreachable(failed.message);
      expect((await raftError(deploy(directory, old))).message).toContain(`move the folder of ${peer} away`);
      rmSync(join(directory, peer), { recursive: true });
      const back = await startCluster({ directory, machine: walletOf(old), durability: "process" });
      await back.replacePeer(peer);
      expect((await balanceOf(back)).total).toBe(99);
    },
  );

  test("a durable machine without migrate changes its rules, and can be rolled back until it has a command", async () => {
    const old = { durable: true, version: 1, migration: "missing" } as const;
    const next = { ...old, version: 2, appliesSince: 1 };
    const directory = await killedAfter(old, [100], ONE);
    for (const release of [next, old, next]) {
      const supervisor = await deploy(directory, release, ONE);
      expect((await balanceOf(supervisor)).total).toBe(99);
      await supervisor.stop();
    }
  });

  test.each([false, true])("a peer that has missed a deploy gets the others' state (durable: %s)", async (durable) => {
    const directory = temporaryFolder();
    const first = await deploy(directory, { durable, version: 1 });
    await balanceOf(first);
    const [lagging, ...others] = first.peers;
    await lagging?.stop();
    await pay(first, 100);
    await first.query(null);
    for (const peer of others) {
      await peer.query(null, { ...PATIENT, consistency: "linearizable" });
      await peer.snapshot();
    }
    await first.stop();
    forgetCode(directory);
    const second = await deploy(directory, { durable, version: 2, appliesSince: 2 });
    await pay(second, 100);
    expect(await balanceOf(second)).toMatchObject({ total: 197, versions: [1, 2] });
  });

  test("a new peer and a backup need no rules that a start does not need", async () => {
    const directory = temporaryFolder();
    const first = await deploy(directory, { durable: true, version: 1 }, ONE);
    await pay(first, 100);
    // The state is written back, but there is no snapshot.
    await first.stop();
    const next = { durable: true, version: 2, appliesSince: 2 };
    const second = await deploy(directory, next, ONE);
    const [file, copy] = [join(temporaryFolder(), "backup"), join(temporaryFolder(), "copy")];
    await second.backup(file);
    await second.addPeer({}, PATIENT);
    const balance = await balanceOf(second);
    expect(balance.total).toBe(99);
    await restore(file, copy);
    expect(await balanceOf(await deploy(copy, next, ONE))).toEqual(balance);
  });

  test.each([3, -1, 1.5, "1"])("the value %j is refused", async (appliesSince) => {
    const { message } = await raftError(deploy(temporaryFolder(), { version: 2, appliesSince } as Release, ONE));
    expect(message).toMatch(
      /appliesSince of the state machine must be a whole number from 0 to its version, which is 2/,
    );
  });

  test.each([false, true])("a simulated cluster passes the version (durable: %s)", async (durable) => {
    const machine = walletOf({ durable, version: 2, appliesSince: 1 });
    await using cluster = await simulateCluster({ machine, snapshotEvery: 3 });
    const session = cluster.session();
    for (const peer of [...cluster.peers, ...cluster.peers]) {
      await session.propose(100, PATIENT);
      await peer.crash();
      await peer.start();
    }
    expect(await cluster.query(null, PATIENT)).toEqual({ total: 6 * 98, versions: Array(6).fill(2), migrations: [] });
  });
});
