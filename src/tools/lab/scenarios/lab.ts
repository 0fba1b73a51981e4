import type { Faults } from "../../../actors/app/fault-control.ts";
import type { PeerStatus } from "../../../actors/shared/status-table.ts";
import type { Random } from "../../../base/random.ts";
import type { PeerId } from "../../../raft/message.ts";
import { performance } from "../../../timers.ts";
import type { Cluster } from "../../testing/cluster.ts";
import { LabError } from "../../testing/lab-error.ts";
import type { Began, LabHelpers } from "../../testing/lab-helpers.ts";

/** How long scenarios wait for an election to be over: the lab's RaftElectionTimeout. */
export const ELECTION_MS = 1_000;

/** The maximum number of attempts at a part of a scenario that needs the same term throughout. */
export const MAX_TRIES = 5;

/** How long a peer may take to create a snapshot. */
const MAX_SNAPSHOT_MS = 2_000;

/** How long a log is when the saves for one more command take a millisecond in the lab. */
const SAVED_ENTRIES_PER_MS = 40;

interface RaftPeer {
  readonly id: PeerId;
  status(): Promise<Pick<PeerStatus, "id" | "state" | "currentTerm" | "logBytes">>;
  /** Returns the commands that the peer has applied, each with its index. */
  query(query: undefined, options: { readonly consistency: "local" }): Promise<unknown>;
}

/** What the scenarios of lab 3 need of a cluster: of flotilla's on threads, or of a student's in virtual time. */
export interface RaftCluster extends Omit<LabHelpers, "stop" | "checkOneLeader"> {
  readonly peers: readonly RaftPeer[];
  readonly faults: Pick<Faults, "labrpc">;
  peer(id: PeerId): RaftPeer;
  checkOneLeader(): Promise<{ readonly id: PeerId }>;
}

/** How a cluster is tested. */
interface Conditions {
  sleep(ms: number): Promise<void>;
  /** Whether to be as strict as the lab's tester, which allows for no stalled thread, and for no entries but commands. */
  readonly isStrict: boolean;
}

/** The toolkit of a scenario of lab 3. */
export type RaftLab = Lab<RaftCluster>;

/** A scenario's toolkit: the cluster, and functions for randomness, waiting, fault injection and checks. */
export class Lab<Tested extends RaftCluster = Cluster> {
  readonly cluster: Tested;
  readonly ids: readonly PeerId[];
  readonly #random: Random;
  readonly #conditions: Conditions;
  #step = "start";

  constructor(cluster: Tested, random: Random, conditions: Conditions) {
    this.cluster = cluster;
    this.ids = cluster.peers.map(({ id }) => id);
    this.#random = random;
    this.#conditions = conditions;
  }

  /** The step that the scenario began last. */
  get lastStep(): string {
    return this.#step;
  }

  /** Names the next step of the scenario. An error message says in which step the scenario failed. */
  step(text: string): void {
    this.#step = text;
  }

  /** The peer that comes `places` after another, with the peers arranged in a ring. */
  after(id: PeerId, places: number): PeerId {
    return this.#at((this.ids.indexOf(id) + places) % this.ids.length);
  }

  /** An integer from 0 up to but not including `limit`. */
  below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  /** True with this probability. */
  happens(probability: number): boolean {
    return this.#random() < probability;
  }

  /** A random command. It is unlikely to be drawn twice. */
  number(): number {
    return this.below(2 ** 48);
  }

  randomPeer(): PeerId {
    return this.#at(this.below(this.ids.length));
  }

  async sleep(ms: number): Promise<void> {
    await this.#conditions.sleep(ms);
  }

  /**
   * Slows a client down as the log grows. In the lab, each save encodes the whole log, which limits a test to about 1,500
   * commands. A strict lab runs in virtual time, which saves do not advance.
   */
  async pace(logLength: number): Promise<void> {
    if (this.#conditions.isStrict) await this.sleep(logLength / SAVED_ENTRIES_PER_MS);
  }

  /** Waits as long as the lab's tester does before it checks, and returns the only leader. */
  async leader(): Promise<PeerId> {
    await this.sleep(450 + this.below(100));
    return (await this.cluster.checkOneLeader()).id;
  }

  /**
   * Proposes a command, waits until `peers` peers have applied it, and returns its index. If that fails and the term
   * has changed, the command is proposed again: other programs may delay the leader's thread for longer than an
   * election timeout, and a command may be lost when its leader is replaced. A strict lab tries once.
   */
  async agree(command: unknown, peers: number): Promise<number> {
    if (this.#conditions.isStrict) return this.cluster.one(command, peers);
    for (let tries = 1; ; tries++) {
      const before = await this.#latestTerm();
      try {
        return await this.cluster.one(command, peers);
      } catch (error) {
        if (tries === MAX_TRIES || (await this.#latestTerm()) === before) throw error;
      }
    }
  }

  /** Proposes random commands in sequence. Three peers must apply each of them. */
  async commitMany(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.cluster.one(this.number(), 3, { retry: true });
  }

  /** Proposes random commands to a peer at once, without waiting for their outcomes. */
  async beginMany(id: PeerId, count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => this.cluster.begin(id, this.number())));
  }

  async disconnect(...ids: readonly PeerId[]): Promise<void> {
    for (const id of ids) await this.cluster.disconnect(id);
  }

  async connect(...ids: readonly PeerId[]): Promise<void> {
    for (const id of ids) await this.cluster.connect(id);
  }

  /** Restarts peers, all at once, and connects each as soon as it runs. */
  async restart(...ids: readonly PeerId[]): Promise<void> {
    await Promise.all(
      ids.map(async (id) => {
        await this.cluster.restart(id);
        await this.cluster.connect(id);
      }),
    );
  }

  statuses() {
    return Promise.all(this.cluster.peers.map((peer) => peer.status()));
  }

  async isUp(id: PeerId): Promise<boolean> {
    return (await this.cluster.peer(id).status()).state === "up";
  }

  /**
   * Proposes a command to every peer that is up, connected or not, all at once. A stale leader that was cut off accepts
   * its command too. Returns the peers that accepted theirs, in the order of `ids`.
   */
  async beginEverywhere(command: () => unknown): Promise<readonly (Began & { readonly id: PeerId })[]> {
    const began = await Promise.all(
      this.ids.map(async (id) => {
        if (!(await this.isUp(id))) return [];
        const at = await this.cluster.begin(id, command());
        return at === undefined ? [] : [{ id, ...at }];
      }),
    );
    return began.flat();
  }

  /** @throws LabError if the lab is strict, and a command's index is none of those that a log without gaps allows. */
  expectIndex(index: number, ...allowed: readonly number[]): void {
    expect(
      !this.#conditions.isStrict || allowed.includes(index),
      () => `start() should have returned index ${allowed.join(" or ")}, but returned ${index}.`,
    );
  }

  /** @throws LabError if any peer has applied `command`. */
  async expectNowhere(command: unknown): Promise<void> {
    const peers = await this.cluster.appliedBy(command);
    expect(
      peers.length === 0,
      () => `The command ${String(command)} should not have been applied, but was applied by ${peers}.`,
    );
  }

  /**
   * Checks the logs of all peers, including those that are cut off or dead. Retries for a while, since a peer takes a
   * snapshot in the background after the entry that makes it due. A strict lab checks once.
   * @throws LabError if a log has more than `maxBytes`, not counting its snapshot.
   */
  async expectShortLogs(maxBytes: number): Promise<void> {
    const limit = performance.now() + MAX_SNAPSHOT_MS;
    for (;;) {
      const long = (await this.statuses()).filter(({ logBytes }) => logBytes > maxBytes);
      if (long.length === 0) return;
      const sizes = long.map(({ id, logBytes }) => `${id}'s has ${logBytes}`).join(", ");
      expect(
        !this.#conditions.isStrict && performance.now() < limit,
        () => `A log may have ${maxBytes} bytes, but ${sizes}.`,
      );
      await this.sleep(10);
    }
  }

  /** Makes the network between the peers reliable, or lets it drop and delay messages as the lab's does. */
  async network(profile: { readonly unreliable: boolean; readonly longReordering?: boolean }): Promise<void> {
    await this.cluster.faults.labrpc({ ...profile, longDelays: true });
  }

  async #latestTerm(): Promise<number> {
    return Math.max(...(await this.statuses()).map(({ currentTerm }) => currentTerm));
  }

  #at(position: number): PeerId {
    const id = this.ids[position];
    if (id === undefined) throw new RangeError(`There is no peer at position ${position}.`);
    return id;
  }
}

/** @throws LabError unless `condition` holds. */
export function expect(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new LabError(message());
}
