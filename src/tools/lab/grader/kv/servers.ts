import { types } from "node:util";
import { equalBytes } from "../../../../base/bytes/bytes.ts";
import { inspectShort } from "../../../testing/inspect-short.ts";
import type { KvClerk, KvClerkEnvironment, KvServer, KvServerEnvironment } from "../../../testing/lab-service.ts";
import type { ApplyMessage, SolutionClass } from "../../../testing/lab-solution.ts";
import { endlessLoop, Failure } from "../failure.ts";
import type { Actor, Sandbox } from "../sandbox.ts";
import { copyOf } from "../shapes.ts";
import { jsonOf } from "./json.ts";
import { type Moment, momentOf } from "./operation.ts";
import { RULES } from "./rules.ts";

/** More calls of Raft while time stands still are an endless loop. */
const MAX_CALLS_AT_ONCE = 100_000;
/** The size of the serial number that precedes a server's snapshot. To Raft, the bytes mean nothing. */
const SERIAL_BYTES = 4;

/** The exports of a student's service. */
export interface ServiceClasses {
  readonly Server: new (env: KvServerEnvironment) => KvServer;
  readonly Clerk: new (env: KvClerkEnvironment) => KvClerk;
}

/** Gives the classes for a server that starts, or for a new clerk. It takes no virtual time. */
export type ClassesFor = (actor: Actor) => Promise<ServiceClasses>;

/** A server has taken its state from a snapshot. */
export interface Restoration extends Moment {
  readonly peer: number;
  readonly index: number;
  readonly data: Uint8Array;
  /** Otherwise the leader has sent it. */
  readonly isRestart: boolean;
}

/** What lies beneath the servers: the student's Raft, flotilla's, or the model. */
export interface Beneath {
  readonly Raft: SolutionClass;
  /** The size of a peer's saved state, without the snapshot. */
  stateBytes(peer: number): number;
}

/** A server from a start to the next crash. */
interface Running {
  readonly actor: Actor;
  server?: KvServer;
  /** What Raft has applied, and the server has not received yet. */
  readonly inbox: ApplyMessage[];
  /** The last index that the server has received. */
  applied: number;
  /** The index of Raft's latest snapshot. */
  covered: number;
  /** Each fails a call whose handler has not returned. */
  readonly handling: Set<() => void>;
}

/** The student's servers, each above a peer of a sandbox. It keeps the promises of the interface, whatever Raft does. */
export class Servers {
  /** All that servers have taken, by serial number. */
  readonly snapshots: { readonly peer: number; readonly index: number; readonly data: Uint8Array }[] = [];
  readonly restorations: Restoration[] = [];
  /** The committed commands, from index 1. */
  readonly log: unknown[] = [];
  readonly beneath: Beneath;
  readonly #sandbox: Sandbox;
  readonly #classesFor: ClassesFor;
  readonly #maxRaftState: number | undefined;
  readonly #running = new Map<number, Running>();

  constructor(sandbox: Sandbox, classesFor: ClassesFor, beneath: Beneath, maxRaftState: number | undefined) {
    this.#sandbox = sandbox;
    this.#classesFor = classesFor;
    this.beneath = beneath;
    this.#maxRaftState = maxRaftState;
    sandbox.snapshotIndex = (bytes) => this.#open(bytes)?.index;
    sandbox.onApply = (peer, message) => this.#receive(peer, message);
  }

  isUp(peer: number): boolean {
    return this.#running.has(peer);
  }

  /** The last index that a server has received, and that of its Raft's snapshot. */
  progressOf(peer: number): { readonly applied: number; readonly covered: number } {
    const { applied = 0, covered = 0 } = this.#running.get(peer) ?? {};
    return { applied, covered };
  }

  /** Starts a peer and then its server, after a crash if they are running. */
  async start(peer: number): Promise<void> {
    const sandbox = this.#sandbox;
    this.crash(peer);
    const actor = sandbox.spawn({ subject: `Server ${peer}`, file: "kv", peer });
    const { Server } = await this.#classesFor(actor);
    const { index = 0, data } = this.#savedBy(peer) ?? {};
    const self: Running = { actor, inbox: [], applied: index, covered: index, handling: new Set() };
    this.#running.set(peer, self);
    sandbox.start(peer);
    if (index > 0) sandbox.note(`has a snapshot to ${index}`, peer);
    if (data !== undefined) this.restorations.push({ ...momentOf(sandbox), peer, index, data, isRestart: true });
    sandbox.enter(actor, "its constructor", () => {
      const server = new Server(this.#environment(peer, self));
      const missing = (["apply", "handle"] as const).find((name) => typeof server[name] !== "function");
      if (missing !== undefined) throw new Failure(`The class Server has no method ${missing}().`, actor.owner);
      self.server = server;
    });
  }

  crash(peer: number): void {
    const self = this.#running.get(peer);
    if (self === undefined) return;
    this.#running.delete(peer);
    this.#sandbox.crash(peer);
    self.actor.isAlive = false;
    for (const fail of self.handling) fail();
  }

  /** Passes a request to a server. Calls `onReply`, or `onCrash` if the server is down or crashes first. */
  handle(peer: number, request: string, onReply: (reply: string | undefined) => void, onCrash: () => void): void {
    const self = this.#running.get(peer);
    if (self === undefined) {
      onCrash();
      return;
    }
    const { actor, handling } = self;
    handling.add(onCrash);
    void this.#sandbox.enter(actor, "handle()", async () => {
      try {
        const reply = await self.server?.handle(JSON.parse(request));
        if (!actor.isAlive) return;
        handling.delete(onCrash);
        onReply(reply === undefined ? undefined : jsonOf(reply, actor.owner, "a reply"));
      } catch (thrown) {
        if (actor.isAlive) this.#sandbox.threw(actor.owner, thrown);
      }
    });
  }

  /** The server gets the message in a microtask, so it never runs within Raft, nor within its own call of Raft. */
  #receive(peer: number, message: ApplyMessage): void {
    const self = this.#running.get(peer);
    if (self === undefined) return;
    const { index } = message;
    const { term, snapshot, command }: { term?: number; snapshot?: Uint8Array; command?: unknown } = message;
    const data = snapshot && this.#open(snapshot)?.data;
    if (data !== undefined) self.covered = Math.max(self.covered, index);
    else if (index > this.log.length) this.log.push(copyOf(command));
    if (data !== undefined) this.restorations.push({ ...momentOf(this.#sandbox), peer, index, data, isRestart: false });
    const copy =
      data === undefined ? { index, command: copyOf(command) } : { index, term: term ?? 0, snapshot: copyOf(data) };
    if (self.inbox.push(copy) === 1) void Promise.resolve().then(() => this.#deliver(self));
  }

  #deliver(self: Running): void {
    for (const message of self.inbox.splice(0)) {
      // After a restart, Raft may apply the snapshot that the server has read itself.
      if (message.index <= self.applied) continue;
      self.applied = message.index;
      this.#sandbox.enter(self.actor, "apply()", () => self.server?.apply(message));
    }
  }

  #environment(peer: number, self: Running): KvServerEnvironment {
    const sandbox = this.#sandbox;
    const { actor } = self;
    const guard = guardOf(sandbox, actor);
    return {
      me: peer,
      peers: sandbox.peers,
      maxRaftState: this.#maxRaftState,
      raft: {
        start: (command) =>
          guard("start()", () => sandbox.propose(peer, JSON.parse(jsonOf(command, actor.owner, "a command")))),
        getState() {
          const { term, isLeader } = guard("getState()", () => sandbox.stateOf(peer)) ?? { term: 0, isLeader: false };
          return { term, isLeader };
        },
        snapshot: (index, data) => guard("snapshot()", () => this.#snapshot(peer, self, index, data)),
      },
      readSnapshot: () => copyOf(this.#savedBy(peer)?.data),
      raftStateSize: () => guard("raftStateSize()", () => this.beneath.stateBytes(peer)) ?? 0,
    };
  }

  #snapshot(peer: number, self: Running, index: number, data: Uint8Array): void {
    const refuse = (did: string) =>
      new Failure(`Server ${peer} ${did}.`, { ...self.actor.owner, rule: RULES.snapshot });
    if (this.#maxRaftState === undefined) throw refuse("took a snapshot, although maxRaftState is undefined");
    if (!types.isUint8Array(data)) throw refuse(`passed ${inspectShort(data)} to snapshot(), which takes a Uint8Array`);
    if (!Number.isInteger(index) || index < 0 || index > self.applied) {
      throw refuse(`took a snapshot at index ${inspectShort(index)}, but has applied only up to ${self.applied}`);
    }
    if (index <= self.covered) return;
    self.covered = index;
    const bytes = new Uint8Array(SERIAL_BYTES + data.length);
    new DataView(bytes.buffer).setUint32(0, this.snapshots.length);
    bytes.set(data, SERIAL_BYTES);
    this.snapshots.push({ peer, index, data: copyOf(data) });
    this.#sandbox.snapshot(peer, index, bytes);
  }

  #savedBy(peer: number) {
    const bytes = this.#sandbox.savedBy(peer)?.snapshot;
    return bytes && this.#open(bytes);
  }

  /** Undefined unless a server has taken this snapshot. */
  #open(bytes: Uint8Array) {
    if (bytes.length < SERIAL_BYTES) return undefined;
    const taken = this.snapshots[new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)];
    return taken && equalBytes(taken.data, bytes.subarray(SERIAL_BYTES)) ? taken : undefined;
  }
}

/**
 * Wraps an actor's calls of its environment. A failure ends the run even if the actor catches it. The actor is entered
 * again after each call, so that an endless loop is blamed on it, and not on Raft.
 */
export function guardOf(sandbox: Sandbox, actor: Actor) {
  let [since, calls] = [0, 0];
  return <Result>(name: string, task: () => Result): Result | undefined => {
    if (!actor.isAlive) return undefined;
    if (sandbox.now > since) [since, calls] = [sandbox.now, 0];
    let result: Result | undefined;
    try {
      if (++calls > MAX_CALLS_AT_ONCE)
        throw endlessLoop(actor.owner, `it kept calling ${name}, and never waited for a timer or a reply`);
      result = task();
    } catch (thrown) {
      sandbox.threw(actor.owner, thrown);
    }
    sandbox.enter(actor, `the code after ${name}`, () => {});
    if (sandbox.isOver) throw new Error("The test has ended.");
    return result;
  };
}
