import type { Clock } from "../../../src/base/time/clock.ts";
import type { ChannelReply } from "../../../src/cluster/client/protocol.ts";
import { checksOf } from "../../../src/cluster/deploy/checks.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import { packQueries } from "../../../src/cluster/replica/queries.ts";
import type { MachineCalls } from "../../../src/cluster/threads/machine-calls.ts";
import { decodeResults, encodeRange } from "../../../src/machine/codec/codec.ts";
import type { Kinds } from "../../../src/machine/release/kind-rules.ts";
import type { AnyStateMachine } from "../../../src/machine/state-machine.ts";
import { EntryKind, packRanges } from "../../../src/raft/entry.ts";
import { HostReplica } from "../../../src/services/hosts/host-replica.ts";
import { type Code, Layout } from "../../../src/services/hosts/layout.ts";
import { replicaOf } from "../../../src/services/hosts/machine-replica.ts";
import type { ModelEtcd } from "./model-etcd.ts";
import type { VirtualTime } from "./virtual-time.ts";

export const PREFIX = "stock/";

export interface SimHostOptions {
  readonly machine?: AnyStateMachine;
  /** Creates the instance that a takeover rehearses with. Default: a key-value map. */
  readonly spare?: () => AnyStateMachine;
  readonly kinds?: Kinds;
  /** False for a host that records no versions, like those of earlier releases. */
  readonly writesMarks?: boolean;
  readonly checksCode?: boolean;
  readonly compacts?: boolean;
  readonly code?: Code;
  readonly aheadMs?: number;
  readonly minLogBytes?: number;
  readonly quotaBytes?: number;
  readonly trace?: boolean;
  readonly stuckMs?: number;
  /** Default: one of the virtual time, with `aheadMs`. */
  readonly clock?: Clock;
  readonly calls?: Pick<MachineCalls, "enter" | "leave">;
}

/** What became of a call: its result, or the code of its error. */
export type Outcome = { readonly result: unknown } | { readonly refused: string };

/** A host with a key-value map, and its app. */
export class SimHost {
  readonly replica: HostReplica;
  readonly machine: AnyStateMachine;
  /** Whether the host has read the log up to its start. */
  isUp = false;
  failure: unknown;
  readonly warnings: string[] = [];
  readonly snapshotFailures: unknown[] = [];
  /** What the app was told about entries, apart from their results. */
  readonly notices: ChannelReply[] = [];
  /** The error of the last call that was refused. */
  refusal = "";
  /** Whether this host's watch leaves out an event of a key. */
  skips = (_key: string) => false;
  readonly #etcd: ReturnType<ModelEtcd["client"]>;
  #nextId = 1;
  readonly #waiting = new Map<number, (outcome: Outcome) => void>();
  /** Calls from before the host was up. In an app they wait in the port of the replica's thread. */
  readonly #early: (() => void)[] = [];
  #isDead = false;

  constructor(
    name: string,
    etcd: ModelEtcd,
    time: VirtualTime,
    {
      machine = new KeyValueMap(),
      spare = () => new KeyValueMap(),
      kinds = ["map"],
      writesMarks = true,
      checksCode = true,
      compacts = true,
      code,
      aheadMs,
      minLogBytes = 2_000,
      quotaBytes = 2 ** 31,
      trace = false,
      stuckMs = 0,
      clock = time.clock(aheadMs),
      calls = { enter: () => {}, leave: () => {} },
    }: SimHostOptions = {},
  ) {
    this.machine = machine;
    this.#etcd = etcd.client((key) => this.skips(key));
    const warn = ({ message }: Error) => this.warnings.push(message);
    this.replica = new HostReplica({
      id: name,
      host: name,
      cluster: undefined,
      etcd: this.#etcd,
      layout: new Layout(PREFIX),
      clock,
      stuckMs,
      ...replicaOf(name, machine, writesMarks ? kinds : [], calls, warn, undefined, checksOf(checksCode)),
      kinds,
      ...(code && { code }),
      spareReplica: async () => replicaOf(name, spare(), kinds, calls, undefined, undefined, checksOf(checksCode)),
      compacts,
      quotaBytes,
      minLogBytes,
      onCluster: () => {},
      onFull: () => {},
      trace,
      reply: (replies) => this.#isDead || this.#onReplies(replies),
      onFailed: (error) => {
        this.failure ??= error;
      },
      onSnapshot: () => {},
      onSnapshotFailed: (error) => this.snapshotFailures.push(error),
      onLease: () => {},
      onProgress: () => {},
      onWarning: (message) => this.warnings.push(message),
    });
    this.replica.begin().then(
      () => {
        this.isUp = true;
        for (const send of this.#early) send();
      },
      (error) => {
        this.failure ??= error;
      },
    );
  }

  /** The process is killed: its app receives nothing more, and nothing is tidied up. */
  kill(): void {
    this.#isDead = true;
    this.#etcd.cutOff(true);
    this.replica.abandon();
  }

  /** The process ends as the app wants it. */
  stop(): Promise<void> {
    return this.replica.end();
  }

  /** Whether a network fault keeps this host from etcd. */
  cutOff(isCutOff: boolean): void {
    this.#etcd.cutOff(isCutOff);
  }

  propose(command: unknown, notifyAppended = false): Promise<Outcome> {
    const packed = packRanges(EntryKind.command, [encodeRange(command, "command", 4 << 20)]);
    return this.#ask((firstId) => this.replica.request({ kind: "propose", firstId, count: 1, packed, notifyAppended }));
  }

  /** Proposes commands in one message. @param onOutcome is called as soon as the host sends one. */
  proposeAll(commands: readonly unknown[], onOutcome: (at: number, outcome: Outcome) => void): void {
    const packed = packRanges(
      EntryKind.command,
      commands.map((command) => encodeRange(command, "command", 4 << 20)),
    );
    const firstId = this.#nextId;
    for (const at of commands.keys()) this.#waiting.set(this.#nextId++, (outcome) => onOutcome(at, outcome));
    this.replica.request({ kind: "propose", firstId, count: commands.length, packed, notifyAppended: false });
  }

  query(query: unknown, consistency: "linearizable" | "local" = "linearizable"): Promise<Outcome> {
    const packed = packQueries([encodeRange(query, "query", 1 << 20)]);
    const options = { consistency, minIndex: 0 };
    return this.#ask((firstId) => this.replica.request({ kind: "query", firstId, count: 1, packed, ...options }));
  }

  #ask(send: (id: number) => void): Promise<Outcome> {
    const id = this.#nextId++;
    return new Promise((resolve) => {
      this.#waiting.set(id, resolve);
      if (this.isUp) send(id);
      else this.#early.push(() => send(id));
    });
  }

  #onReplies(replies: readonly ChannelReply[]): void {
    for (const reply of replies) {
      if (reply.kind === "results" || reply.kind === "answers") {
        const results = decodeResults(reply.kind === "results" ? reply.results : reply.answers);
        for (const [at, { result }] of results.entries()) this.#settle(reply.firstId + at, { result });
      } else if (reply.kind === "refused") {
        this.refusal = reply.error.message;
        for (let at = 0; at < reply.count; at++) this.#settle(reply.firstId + at, { refused: reply.error.code });
      } else if (reply.kind === "appended" || reply.kind === "applied") this.notices.push(reply);
    }
  }

  #settle(id: number, outcome: Outcome): void {
    this.#waiting.get(id)?.(outcome);
    this.#waiting.delete(id);
  }
}
