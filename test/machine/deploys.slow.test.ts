import { join } from "node:path";
import { expect, inject, onTestFinished, test } from "vitest";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import { RaftError } from "../../src/base/errors/errors.ts";
import { seededRandom } from "../../src/base/random.ts";
import { restore } from "../../src/index.ts";
import { type Etcd, startEtcd } from "../../src/services/etcd/index.ts";
import { Host, moveFromEtcd, moveToEtcd } from "../../src/services/hosts/index.ts";
import { PATIENT, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { isSoak, seeds } from "../built/seed.ts";
import { type Balance, balanceOf, deploy, kill, type Release, walletOf } from "./fixtures/releases.ts";

// A command keeps its meaning: through random deploys, rollbacks, kills, restores, moves and new peers, the wallet equals a
// plain one that has run each command once, under the code of its time.

const ROUNDS = 8;

/** The plain wallet, and what the stored data asks of the next release. */
interface Model {
  readonly total: number;
  readonly versions: readonly number[];
  /** The oldest version of a command that no `snapshot()` has covered. */
  readonly oldestUncovered: number;
  /** The highest version that may have left a command or a state. */
  readonly newest: number;
  /** The last release that has started. */
  readonly release: Release;
}

class History {
  readonly steps: string[] = [];
  readonly #random: () => number;
  readonly #durable: boolean;
  readonly #folder = temporaryFolder();
  #names = 0;
  #directory = this.#newPath();
  #model: Model;
  #etcd: Etcd | undefined;
  readonly #backups: { readonly file: string; readonly model: Model }[] = [];

  constructor(seed: number, durable: boolean) {
    this.#random = seededRandom(seed);
    this.#durable = durable;
    const release = { durable, version: 1, appliesSince: 1 };
    this.#model = { total: 0, versions: [], oldestUncovered: Number.POSITIVE_INFINITY, newest: 1, release };
  }

  async round(): Promise<void> {
    const snapshotEvery = this.#pick([0, 3]);
    // Releases of one version differ only in `appliesSince`, so their commands keep their meaning.
    const options = { snapshotEvery, checkReplay: false, verify: isSoak() ? undefined : false } as const;
    const supervisor = await this.#deploy((release) => deploy(this.#directory, release, options));
    if (this.#durable || snapshotEvery > 0) this.#noteState();
    await this.#payAndCheck(supervisor, () => balanceOf(supervisor));
    if (this.#does("adds a peer", 0.3)) await this.#replacePeer(supervisor);
    if (this.#does("takes a backup", 0.4)) await this.#backUp(supervisor);
    if (this.#does("takes a snapshot", 0.3)) {
      await supervisor.snapshot(PATIENT);
      this.#noteState();
      this.#model = { ...this.#model, oldestUncovered: Number.POSITIVE_INFINITY };
    }
    await (this.#does("is killed", 0.5) ? kill(supervisor) : supervisor.stop());
    if (this.#backups.length > 0 && this.#does("is restored", 0.25)) await this.#restore();
    if (this.#does("moves to etcd and back", 0.2)) await this.#visitEtcd();
  }

  /** Tries a random release. If that is refused, it must have had a reason, and the previous one must still start. */
  async #deploy<Started>(start: (release: Release) => Promise<Started>): Promise<Started> {
    const { release: previous, oldestUncovered, newest, versions } = this.#model;
    const version = Math.max(1, previous.version + this.#pick([-1, 0, 1, 1, 2]));
    const appliesSince = this.#pick([1, 1, Math.max(1, version - 1), version]);
    const release = { durable: this.#durable, version, appliesSince };
    this.steps.push(`deploys ${version}, since ${appliesSince}`);
    try {
      const started = await start(release);
      expect(version).toBeGreaterThanOrEqual(Math.max(...versions));
      this.#model = { ...this.#model, release };
      return started;
    } catch (error) {
      const mayBeRefused = version < newest || appliesSince > oldestUncovered;
      if (!(error instanceof RaftError && error.code === "ERR_MACHINE_MODULE" && mayBeRefused)) throw error;
      this.steps.push(`is refused, and starts ${previous.version} again`);
      return start(previous);
    }
  }

  async #payAndCheck(engine: Supervisor | Host, read: () => Promise<Balance>): Promise<void> {
    const session = engine.session();
    const { version } = this.#model.release;
    for (let count = this.#pick([0, 1, 4]); count > 0; count--) {
      const cents = 100 + this.steps.push("pays");
      await session.propose(cents, PATIENT);
      const { total, versions, oldestUncovered } = this.#model;
      const paid = { total: total + cents - version, versions: [...versions, version] };
      this.#model = { ...this.#model, ...paid, oldestUncovered: Math.min(oldestUncovered, version) };
      this.#noteState();
    }
    const { total, versions } = this.#model;
    expect(await read()).toMatchObject({ total, versions });
  }

  async #replacePeer(supervisor: Supervisor): Promise<void> {
    const before = await balanceOf(supervisor);
    await supervisor.replacePeer(this.#pick(supervisor.peers).id, {}, PATIENT);
    // A leader whose log was imported takes a snapshot for the new peer.
    this.#noteState();
    expect(await balanceOf(supervisor)).toEqual(before);
  }

  async #backUp(supervisor: Supervisor): Promise<void> {
    const file = this.#newPath();
    await supervisor.backup(file);
    this.#backups.push({ file, model: this.#model });
  }

  async #restore(): Promise<void> {
    const { file, model } = this.#pick(this.#backups);
    this.#directory = this.#newPath();
    await restore(file, this.#directory);
    this.#model = model;
  }

  async #visitEtcd(): Promise<void> {
    if (this.#etcd === undefined) {
      const server = await startEtcd({ peers: 1, durability: "process" });
      onTestFinished(() => server.stop());
      this.#etcd = server;
    }
    const etcd = { hosts: this.#etcd.hosts, prefix: `wallet-${this.#names++}/` };
    await moveToEtcd(this.#directory, etcd);
    if (this.#does("runs a host", 0.7)) {
      await using host = await this.#deploy((release) => Host.start({ etcd, machine: walletOf(release) }));
      this.#noteState();
      await this.#payAndCheck(host, async () => (await host.query(null, PATIENT)) as Balance);
    }
    this.#directory = this.#newPath();
    await moveFromEtcd(etcd, this.#directory);
  }

  #noteState(): void {
    this.#model = { ...this.#model, newest: Math.max(this.#model.newest, this.#model.release.version) };
  }

  #does(step: string, probability: number): boolean {
    return this.#random() < probability && this.steps.push(step) > 0;
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#random() * items.length)] as Item;
  }

  #newPath(): string {
    return join(this.#folder, String(this.#names++));
  }
}

const CASES = seeds(1, inject("seed")).flatMap((seed) => [false, true].map((durable) => ({ seed, durable })));

test.each(CASES)(
  "a command keeps its meaning (seed $seed, durable: $durable)",
  { timeout: 600_000 },
  async ({ seed, durable }) => {
    const history = new History(2 * seed + Number(durable), durable);
    try {
      for (let round = 0; round < ROUNDS; round++) await history.round();
    } catch (cause) {
      throw new Error(`after the wallet ${history.steps.join(", ")}`, { cause });
    }
  },
);
