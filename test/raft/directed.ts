import { expect, onTestFinished } from "vitest";
import type { MembershipChange, Refusal } from "../../src/raft/membership.ts";
import type { MessageType, PeerId } from "../../src/raft/message.ts";
import type { Appended, Raft } from "../../src/raft/raft.ts";
import { checkConformance } from "../../src/tools/testing/conformance.ts";
import { explainRejection } from "../../src/tools/testing/reference/check.ts";
import { replay } from "../../src/tools/testing/replay.ts";
import { recording } from "../tools/testing/recording.ts";
import { Cluster, type CrashPoint, type Envelope } from "./cluster.ts";
import { Disk } from "./disk.ts";
import { pack } from "./entries.ts";
import { ELECTION_MS, HEARTBEAT_MS, type MakeRaft } from "./harness.ts";

/** The two kinds of stores, for `describe.each`. */
export const STORES = [
  { store: "indexes configurations", indexes: true },
  { store: "does not index configurations", indexes: false },
] as const;

/**
 * A cluster in which only the timers that the test names fire, until it calls `run`. Each letter of a string is a peer.
 * "a" leads. When the test ends, the records of all peers must replay and conform to the reference.
 */
export class Directed extends Cluster {
  /** @param spares peers that run, but are not in the first configuration. */
  static start(voters: string, spares: string, indexes: boolean): Directed {
    const { make, records } = recording();
    onTestFinished(() => {
      const verdict = checkConformance(records());
      expect(verdict.accepted || explainRejection(verdict.rejection)).toBe(true);
      for (const record of records()) replay(record);
    });
    const cluster = new Directed(voters, spares, indexes, make);
    cluster.timeOut("a");
    cluster.beat("a");
    return cluster;
  }

  private constructor(voters: string, spares: string, indexesConfigurations: boolean, make: MakeRaft) {
    const disk = () => Object.assign(new Disk([...voters]), { indexesConfigurations });
    super(Object.fromEntries([...voters, ...spares].map((id) => [id, disk()])), { leaseMs: 80 }, undefined, make);
  }

  raft(id: PeerId): Raft {
    return this.peer(id).raft;
  }

  /** The configuration that a peer uses, as its voters and, after a `+`, its learners. */
  members(id: PeerId): string {
    const { voters, learners = [] } = this.raft(id).configuration;
    return voters.join("") + (learners.length > 0 ? `+${learners.join("")}` : "");
  }

  /** Only peers of the same group reach each other. */
  split(...groups: readonly string[]): void {
    this.partition(...groups.map((group) => [...group]));
  }

  /** Delivers messages until there are none, or until `isDone`. No time passes. */
  flush(isDone = () => false): void {
    while (this.wire.length > 0 && !isDone()) this.deliver(0);
  }

  /** Takes the messages of a type off the wire. */
  intercept(type: MessageType): Envelope[] {
    const taken = this.wire.filter(({ message }) => message.type === type);
    this.wire = this.wire.filter((envelope) => !taken.includes(envelope));
    return taken;
  }

  /** Lets time pass, and fires the timers of this peer alone. Delivers nothing. */
  wake(id: PeerId, afterMs: number): void {
    this.now += afterMs;
    this.act(this.peer(id), ({ raft, now }) => raft.advance(now));
  }

  /** Lets all promises to a leader expire, and this peer's election timer fire. */
  timeOut(id: PeerId, isDone?: () => boolean): void {
    this.wake(id, ELECTION_MS[1] + 1);
    this.flush(isDone);
  }

  /** Lets a leader send heartbeats. */
  beat(id: PeerId, times = 1): void {
    for (let count = 0; count < times; count++) {
      this.wake(id, HEARTBEAT_MS);
      this.flush();
    }
  }

  /** Passes an input to a peer. Delivers nothing. @returns the result. */
  ask<Result>(id: PeerId, input: (raft: Raft) => Result, crash?: CrashPoint): Result | undefined {
    let result: Result | undefined;
    const act = () => {
      result = input(this.raft(id));
    };
    this.act(this.peer(id), act, crash);
    return result;
  }

  propose(id: PeerId, text: string): Appended | undefined {
    return this.ask(id, (raft) => raft.propose(pack([text]), this.now));
  }

  /** Requests a change. Delivers nothing. */
  change(id: PeerId, type: MembershipChange["type"], peer: PeerId, crash?: CrashPoint): Refusal | "appended" {
    const result = this.ask(id, (raft) => raft.changeMembership({ type, peer }, this.now, this.now), crash);
    return typeof result === "string" ? result : "appended";
  }

  /** Makes a change, and lets all peers learn that it is committed. */
  commit(id: PeerId, type: MembershipChange["type"], peer: PeerId): void {
    expect(this.change(id, type, peer)).toBe("appended");
    this.flush();
    this.beat(id);
    expect(this.raft(id).committedConfiguration).toEqual(this.raft(id).configuration);
  }

  /** Requests a transfer. Delivers nothing. */
  transfer(id: PeerId, to?: PeerId): Refusal | undefined {
    return this.ask(id, (raft) => raft.transferLeadership(to, this.now));
  }

  snapshot(id: PeerId): void {
    this.act(this.peer(id), (peer) => {
      peer.beginSnapshot(1_000);
      peer.continueSnapshot();
    });
  }
}
