import * as v from "valibot";
import { strictOptions } from "../../base/options/option-names.ts";
import { FUNCTION, objectWith } from "../../base/options/option-types.ts";
import type { TraceStep } from "../../cluster/monitoring/trace.ts";
import type { Effects } from "../../raft/effects.ts";
import { configurationIn, parseBatch } from "../../raft/entry.ts";
import type { Stored, StoreReader } from "../../raft/initial-state.ts";
import type { MembershipChange, Refusal } from "../../raft/membership.ts";
import type { Message, PeerId } from "../../raft/message.ts";
import { RAFT_OPTIONS, type RaftOptions, resolveOptions } from "../../raft/options.ts";
import type { Appended } from "../../raft/raft.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import type { LogHold } from "../../raft/snapshot-tail.ts";
import { Digests, type RecordedCall, type RecordedState, type RecordSink } from "./record.ts";
import { plainStored, RecordingEnvironment } from "./recording-environment.ts";
import { TracedRaft } from "./traced-raft.ts";

const TARGETS = strictOptions<RecordTargets>("RecordedRaft: ", {
  sink: objectWith("a RecordSink", "start"),
  tell: FUNCTION,
  digests: true,
  cluster: v.string("the id of a cluster"),
});

/** Where a {@link RecordedRaft} writes its record. */
export interface RecordTargets {
  readonly sink: RecordSink;
  /** Receives the steps of the trace. Default: no trace. */
  readonly tell?: ((step: TraceStep) => void) | undefined;
  /** The digests to use. A replay knows the digests of some bytes, but not the bytes. */
  readonly digests?: Digests | undefined;
  /** The id of the cluster, by which `checkConformance` tells the records of several clusters apart. Default: none. */
  readonly cluster?: string | undefined;
}

/**
 * The algorithm with a record of each call: its arguments, the random numbers and store reads that it requested, its
 * result, and what it changed. The algorithm depends on nothing else, so the same input reproduces the same record.
 *
 * It ignores `probeMs` and `maxDeferredBytes`, so it is never quiescent: records and the reference that checks them know
 * only the ordinary timers.
 */
export class RecordedRaft extends TracedRaft {
  readonly #sink: RecordSink;
  readonly #digests: Digests;
  readonly #environment: RecordingEnvironment;
  #before: RecordedState;

  constructor(
    options: RaftOptions,
    stored: Stored,
    reader: StoreReader,
    clock: { now(): number },
    targets: RecordTargets,
  ) {
    RAFT_OPTIONS.check(options);
    TARGETS.check(targets);
    const { sink, tell, cluster, digests = new Digests() } = targets;
    const environment = new RecordingEnvironment(options, reader, digests);
    // The algorithm starts at the time of the first reading.
    let began: number | undefined;
    const now = () => {
      const time = clock.now();
      began ??= time;
      return time;
    };
    const resolved = resolveOptions(options, stored.incarnation);
    const { random: _random, probeMs: _probeMs, maxDeferredBytes: _maxDeferredBytes, ...plain } = resolved;
    environment.begin();
    super({ ...plain, random: environment.random }, stored, environment.reader, { now }, tell);
    const asked = environment.end();
    this.#sink = sink;
    this.#digests = digests;
    this.#environment = environment;
    this.#before = stateOf(this);
    const scanned = asked?.read.flat().flatMap((bytes) => configurationIn(parseBatch(bytes)) ?? []);
    sink.start({
      format: 1,
      ...(cluster !== undefined && { cluster }),
      options: plain,
      stored: plainStored(stored),
      now: began ?? 0,
      asked,
      state: this.#before,
      ...(scanned !== undefined && scanned.length > 0 && { scanned }),
    });
  }

  override step(from: PeerId, incarnation: number, message: Message, now: number): void {
    const recorded = this.#digests.message(message, true);
    this.#run(
      () => super.step(from, incarnation, message, now),
      () => ({ kind: "step", from, incarnation, message: recorded, now }),
    );
  }

  override propose(packed: Uint8Array, time: number): Appended | undefined {
    // `propose` writes index, term and time into the bytes.
    const copy = packed.slice();
    const digests = this.#digests.ofEntries(parseBatch(copy));
    return this.#run(
      () => super.propose(packed, time),
      (returned) => ({ kind: "propose", packed: copy, digests, time, returned }),
    );
  }

  override changeMembership(change: MembershipChange, time: number, now: number): Appended | Refusal {
    return this.#run(
      () => super.changeMembership(change, time, now),
      (returned) => ({
        kind: "changeMembership",
        change: { type: change.type, peer: change.peer },
        time,
        now,
        returned,
      }),
    );
  }

  override transferLeadership(to: PeerId | undefined, now: number): Refusal | undefined {
    return this.#run(
      () => super.transferLeadership(to, now),
      (returned) => ({ kind: "transferLeadership", to, now, returned }),
    );
  }

  /** Does nothing, since records have no such step: a pause counts as a stall. */
  override resumed(_now: number): void {}

  override read(id: number): boolean {
    return this.#run(
      () => super.read(id),
      (returned) => ({ kind: "read", id, returned }),
    );
  }

  override leaseIndex(now: number): number | undefined {
    return this.#run(
      () => super.leaseIndex(now),
      (returned) => ({ kind: "leaseIndex", now, returned }),
    );
  }

  override stageChunk(number: number, data: Uint8Array): boolean {
    return this.#run(
      () => super.stageChunk(number, data),
      (returned) => ({ kind: "stageChunk", number, data: this.#digests.of(data), returned }),
    );
  }

  override completeSnapshot(info: SnapshotInfo, now: number, hold?: LogHold): void {
    this.#run(
      () => super.completeSnapshot(info, now, hold),
      () => ({ kind: "completeSnapshot", info, now, ...(hold && { hold }) }),
    );
  }

  override advance(now: number): void {
    this.#run(
      () => super.advance(now),
      () => ({ kind: "advance", now }),
    );
  }

  override peerDied(peer: PeerId, incarnation: number, now: number): void {
    this.#run(
      () => super.peerDied(peer, incarnation, now),
      () => ({ kind: "peerDied", peer, incarnation, now }),
    );
  }

  override unreachable(peer: PeerId): void {
    this.#run(
      () => super.unreachable(peer),
      () => ({ kind: "unreachable", peer }),
    );
  }

  /** The caller sends and writes the effects next, so the record of what led to them is saved first. */
  override effects(): Effects | undefined {
    const effects = this.#run(
      () => super.effects(),
      (returned) => ({ kind: "effects", returned: returned && this.#digests.effects(returned) }),
    );
    if (effects !== undefined) this.#sink.flush();
    return effects;
  }

  /** The caller sends the messages that waited for the write next, so the record is saved first. */
  override saved(now: number): void {
    this.#run(
      () => super.saved(now),
      () => ({ kind: "saved", now }),
    );
    this.#sink.flush();
  }

  #run<Value>(run: () => Value, describe: (value?: Value) => RecordedCall): Value {
    this.#environment.begin();
    let value: Value;
    try {
      value = run();
    } catch (error) {
      this.#add(describe(), String(error));
      this.#sink.flush();
      throw error;
    }
    this.#add(describe(value));
    return value;
  }

  #add(call: RecordedCall, threw?: string): void {
    const asked = this.#environment.end();
    const state = stateOf(this);
    const changed = difference(this.#before, state);
    this.#before = state;
    this.#sink.step({
      call,
      ...(asked !== undefined && { asked }),
      ...(changed !== undefined && { changed }),
      ...(threw !== undefined && { threw }),
    });
  }
}

function stateOf({ role, currentTerm, votedFor, leader, commitIndex, log, wakeAt }: TracedRaft): RecordedState {
  const { firstIndex, lastIndex } = log;
  return { role, currentTerm, votedFor, leader, commitIndex, firstIndex, lastIndex, wakeAt };
}

function difference(before: RecordedState, after: RecordedState): Partial<RecordedState> | undefined {
  let changed: Partial<RecordedState> | undefined;
  for (const name of Object.keys(after) as (keyof RecordedState)[]) {
    if (before[name] !== after[name]) changed = { ...changed, [name]: after[name] };
  }
  return changed;
}
