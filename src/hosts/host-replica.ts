import { Answerer } from "../actors/peer/answerer.ts";
import { Queries, type QueryBatch } from "../actors/peer/queries.ts";
import { describeApplied, type Replica } from "../actors/peer/replica.ts";
import { Replies } from "../actors/peer/replies.ts";
import { type AppliedEntry, errorData, type LaneReply, type LaneRequest } from "../actors/shared/protocol.ts";
import { EtcdError } from "../etcd/errors.ts";
import { encodeResults } from "../machine/codec.ts";
import type { FormerCluster } from "../machine/command-clock.ts";
import { EntryReader, parseBatches, stampBatch } from "../raft/entry.ts";
import { RaftError } from "../raft/errors.ts";
import type { PeerId } from "../raft/message.ts";
import type { SnapshotInfo } from "../raft/snapshot-info.ts";
import type { Clock } from "./clock.ts";
import { type Entrance, enter } from "./entrance.ts";
import { type Etcd, Insistent, isRefusal, refusalOf } from "./etcd.ts";
import { HeadReads } from "./head-reads.ts";
import { type Code, decodeBatch, decodeJson, type Guard, isSameCode, type Layout, type Manifest } from "./layout.ts";
import { type KeyValue, LogReader } from "./log-reader.ts";
import { LogTime } from "./log-time.ts";
import { type Commands, LogWriter } from "./log-writer.ts";
import { Membership } from "./membership.ts";
import { Room } from "./room.ts";
import { StateWriter } from "./state-writer.ts";

/** The number of the only client, the app's thread. */
const APP = 1;
/** What a batch costs etcd beside its value, about. So many small batches make a state due, too. */
const BATCH_OVERHEAD_BYTES = 512;
/** How long the other hosts leave the next state to the one whose batch made it due, in milliseconds. */
const OTHERS_WAIT_MS = 5_000;
/** How often a host looks whether another one has written the last state, in milliseconds. */
const HAND_OVER_LOOK_MS = 200;
/** How much the log's time may lag behind the wall clock of a host that is alone, in milliseconds. */
const MAX_TIME_LAG_MS = 1_000;

/** The surroundings of a host's replica: a thread and a real etcd, or a simulator. */
export interface HostReplicaOptions {
  /** The name of the replica in the app. */
  readonly id: PeerId;
  /** The name of this host in etcd, which no other thread has ever had. */
  readonly host: string;
  /** The id of the replicated state machine, if this host knows it from before. */
  readonly cluster: string | undefined;
  readonly etcd: Etcd;
  readonly layout: Layout;
  readonly clock: Clock;
  readonly replica: Replica;
  readonly code: Code;
  /** Saves the changes of a durable state machine. */
  readonly save: () => void;
  readonly compacts: boolean;
  /** See `EtcdSettings`. */
  readonly quotaBytes: number;
  /** A state is written when the log since the last one has as many bytes as that, and at least this many. */
  readonly minLogBytes: number;
  /** Whether the app wants to know what is applied. */
  readonly trace: boolean;
  readonly reply: (replies: readonly LaneReply[]) => void;
  /** The replica cannot go on. */
  readonly onFailed: (error: unknown) => void;
  /** The host knows the id of the replicated state machine. No command was carried out yet. */
  readonly onCluster: (cluster: string, past?: readonly FormerCluster[]) => void;
  /** There is a new state in etcd, or this host has begun with one (`installed`). */
  readonly onState: (state: { readonly index: number; readonly bytes: number; readonly installed: boolean }) => void;
  /** etcd is nearly full, and commands are refused with this error; undefined when there is room again. */
  readonly onFull: (error: RaftError | undefined) => void;
}

/** Commands of the app that arrived in one message. */
interface Proposal extends Commands {
  readonly firstId: number;
  readonly count: number;
  readonly tellAppended: boolean;
}

/**
 * The replica of a state machine on one host. It carries out the log in etcd, puts the app's commands there, and answers
 * the app's queries.
 */
export class HostReplica {
  readonly #options: HostReplicaOptions;
  readonly #requests: Insistent;
  readonly #over = new AbortController();
  readonly #replies: Replies;
  readonly #queries = new Queries();
  readonly #answerer: Answerer;
  readonly #time = new LogTime();
  readonly #writer: LogWriter<Proposal>;
  readonly #reader: LogReader;
  readonly #headReads: HeadReads;
  readonly #states: StateWriter;
  readonly #membership: Membership;
  readonly #room: Room;
  #guard: Guard | undefined;
  #generation = 0;
  #manifest: Pick<Manifest, "generation" | "bytes"> = { generation: 0, bytes: 0 };
  /** The bytes of the batches behind the last state. */
  #logBytes = 0;
  #isAlone = false;
  /** Whether this host is about to write a state, or waits for another one that may do it. */
  #isStateDue = false;
  /** Settles when the state for a host with newer code was written. */
  #handingOver: Promise<void> | undefined;
  #isTurnDue = false;

  constructor(options: HostReplicaOptions) {
    const { etcd, clock, layout, host, replica } = options;
    this.#options = options;
    const requests = new Insistent(etcd, clock, this.#over.signal);
    this.#requests = requests;
    this.#replies = new Replies((_client, replies) => options.reply(replies));
    this.#answerer = new Answerer({ replica, queries: this.#queries, replies: this.#replies, now: () => clock.now() });
    this.#writer = new LogWriter({
      etcd,
      layout,
      clock,
      host,
      stamp: () => this.#time.stamp(clock.now(), clock.wall(), this.#takeAlone()),
      onPut: (batch, previous) => this.#reader.put(batch, previous),
      onFound: (revision) => this.#reader.expect(revision),
      onRefused: (proposals, error) => this.#refuse(proposals, refusalOf(error)),
    });
    this.#reader = new LogReader({
      requests,
      layout,
      clock,
      onPut: (kv) => this.#onPut(kv),
      onLost: (error) => this.#fail(error),
    });
    this.#headReads = new HeadReads({
      requests,
      layout,
      reader: this.#reader,
      release: (id) => {
        this.#queries.release(id, replica.lastApplied);
        this.#turnSoon();
      },
      onFailed: (error) => this.#fail(error),
    });
    this.#membership = new Membership(requests, layout, clock, host);
    this.#room = new Room({
      requests,
      clock,
      quotaBytes: options.quotaBytes,
      stateBytes: () => this.#manifest.bytes,
      onChange: options.onFull,
    });
    this.#states = new StateWriter({
      requests,
      layout,
      clock,
      replica,
      host,
      lease: () => this.#membership.lease,
      compacts: options.compacts,
    });
  }

  /** The id of the replicated state machine. */
  get cluster(): string {
    return this.#guard?.cluster ?? "";
  }

  /**
   * Loads the state and the log, and goes on with them.
   * @throws RaftError if the prefix holds something else, or the state of newer code; EtcdError.
   */
  async begin(): Promise<void> {
    const { id, layout, host, code, clock, cluster } = this.#options;
    for (let isMember = false; ; ) {
      try {
        const entrance = await enter({ requests: this.#requests, layout, clock, host, code, cluster });
        // Not before: a new state machine needs a prefix without keys.
        if (!isMember) this.#isAlone = await this.#membership.begin();
        isMember = true;
        await this.#load(entrance);
        break;
      } catch (error) {
        // etcd has compacted the revision that was being read.
        if (!(error instanceof EtcdError) || error.code !== "OUT_OF_RANGE") throw error;
      }
    }
    this.#replies.addClient(APP);
    this.#replies.add(APP, { kind: "leader", term: 1, leader: id });
    if (this.#isAlone && clock.wall() - this.#time.last > MAX_TIME_LAG_MS) this.#writer.writeTime();
    this.#turnSoon();
  }

  /** Takes a request of the app. `begin` must have resolved before. */
  request(request: LaneRequest): void {
    switch (request.kind) {
      case "propose":
        if (this.#guard?.isClosing) this.#refuse([request], replaced());
        else if (this.#room.error !== undefined) this.#refuse([request], this.#room.error);
        else this.#writer.add(request);
        break;
      case "query":
        this.#query({ ...request, client: APP }, request.consistency === "local");
        break;
      case "cancel":
        this.#answerer.cancel(APP, request.ids);
        break;
      default:
        request satisfies never;
    }
    this.#turnSoon();
  }

  /**
   * Ends the replica. The last host writes the state first, so that the next start may have another version of the state
   * machine.
   */
  async end(): Promise<void> {
    if (this.#over.signal.aborted) return;
    try {
      for (;;) {
        // A host with newer code waits for this state.
        await this.#handingOver;
        if (this.#logBytes === 0 || !(await this.#membership.isAlone()) || (await this.#writeState())) break;
        // Such a host has just closed the log, or one that was killed still has the lock.
        await this.#options.clock.delay(HAND_OVER_LOOK_MS);
      }
    } catch {
      // Without the state, the next start carries out the log again.
    }
    this.#stop();
    await this.#membership.end();
  }

  /** Ends the replica at once, as if its process had died. */
  abandon(): void {
    this.#stop();
    this.#membership.abandon();
  }

  #stop(): void {
    this.#over.abort(new RaftError("ERR_STOPPED", "the host was stopped"));
    this.#reader.end();
    this.#writer.end();
    this.#room.end();
  }

  #fail(error: unknown): void {
    if (this.#over.signal.aborted) return;
    this.#stop();
    this.#options.onFailed(error);
  }

  async #load({ revision, guard, generation: present, manifest }: Entrance): Promise<void> {
    this.#guard = guard;
    this.#generation = present;
    const { layout, replica, onState, onCluster } = this.#options;
    onCluster(guard.cluster, guard.past);
    if (manifest !== undefined) {
      const { generation, ...described } = manifest;
      const info: SnapshotInfo = { ...described, configuration: { voters: [] } };
      const chunks: Uint8Array[] = [];
      for (let number = 0; number < manifest.chunks; number++) {
        const key = layout.chunk(generation, number);
        const {
          kvs: [chunk],
        } = await this.#requests.call("Range", { key, revision });
        if (chunk === undefined)
          throw new RaftError("ERR_STORAGE_LOST", `part ${number} of the state in etcd is missing`);
        chunks.push(chunk.value);
        replica.prepare({ number, data: chunk.value, of: info });
      }
      replica.restore(info, chunks);
      this.#time.seen(info.time, this.#options.clock.now());
      this.#manifest = manifest;
      onState({ index: info.index, bytes: info.bytes, installed: true });
    }
    await this.#reader.begin(revision, manifest?.generation ?? 0);
    // A later guard may have been read already.
    if (this.#generation === present) this.#writer.guarded(present);
  }

  #onPut(kv: KeyValue): void {
    const { layout } = this.#options;
    if (kv.key === layout.guard) this.#onGuard(kv);
    else if (kv.key === layout.manifest) this.#onManifest(kv);
    else this.#onBatch(kv);
    this.#turnSoon();
  }

  /** A new generation begins. See `LogWriter` for what that means for the commands under way. */
  #onGuard(kv: KeyValue): void {
    const { code, host } = this.#options;
    const guard = decodeJson<Guard>(kv.key, kv.value);
    this.#guard = guard;
    this.#generation = kv.mod_revision;
    if (!isSameCode(guard.code, code)) {
      this.#fail(new RaftError("ERR_MACHINE_MODULE", replaced().message));
      return;
    }
    this.#writer.guarded(guard.isClosing ? undefined : kv.mod_revision);
    if (guard.isClosing) {
      this.#refuse(this.#writer.takeWaiting(), replaced());
      this.#handingOver = this.#handOver(kv.mod_revision).catch((error) => this.#fail(error));
    } else if (guard.by === host) this.#states.guarded(kv.mod_revision);
  }

  /** A host with newer code waits for the state at the end of the log: writes it, unless another host does. */
  async #handOver(generation: number): Promise<void> {
    const frozen = this.#states.freeze(generation);
    while (this.#manifest.generation < generation) {
      // The newer host has given up, and the log goes on.
      if (this.#generation !== generation) return;
      if (await this.#states.writeEarlier(frozen, this.#manifest.generation)) break;
      await this.#options.clock.delay(HAND_OVER_LOOK_MS);
      this.#over.signal.throwIfAborted();
    }
  }

  #onManifest(kv: KeyValue): void {
    const manifest = decodeJson<Manifest>(kv.key, kv.value);
    this.#manifest = manifest;
    this.#logBytes = 0;
    this.#options.onState({ index: manifest.index, bytes: manifest.bytes, installed: false });
  }

  #onBatch(kv: KeyValue): void {
    const { clock, save, layout } = this.#options;
    const { time, entries } = decodeBatch(kv.key, kv.value);
    const mine = this.#writer.seen(kv.key);
    let at = 0;
    for (const batch of parseBatches(entries)) {
      // Those that were moved here from a directory keep their terms and times.
      this.#time.seen(Math.max(time, batch.time), clock.now());
      this.#apply(batch.bytes, batch.term || layout.generationOf(kv.key), mine?.[at]);
      at++;
    }
    save();
    this.#logBytes += kv.value.length + BATCH_OVERHEAD_BYTES;
    if (mine !== undefined) this.#room.wrote();
    this.#headReads.reached(kv.mod_revision);
    this.#writeStateIfDue(mine !== undefined);
  }

  #apply(packed: Uint8Array, term: number, proposal: Proposal | undefined): void {
    const { replica, trace } = this.#options;
    const index = replica.lastApplied + 1;
    const batch = stampBatch(packed, { firstIndex: index, term, time: this.#time.last });
    const applied: AppliedEntry[] = [];
    const entries = new EntryReader(batch, index);
    const results = replica.apply(entries, batch.lastIndex, (wasAsked) => {
      if (trace) applied.push(describeApplied(entries, wasAsked));
    });
    if (trace) this.#replies.addForAll({ kind: "applied", incarnation: 1, entries: applied });
    if (proposal === undefined) return;
    const { firstId, count, tellAppended } = proposal;
    if (tellAppended) this.#replies.add(APP, { kind: "appended", firstId, count, index, term });
    this.#replies.add(APP, { kind: "results", firstId, count, index, term, results: encodeResults(results) });
  }

  #refuse(proposals: readonly Pick<Proposal, "firstId" | "count">[], error: RaftError): void {
    for (const { firstId, count } of proposals) {
      this.#replies.add(APP, { kind: "refused", firstId, count, error: errorData(error, error.code) });
    }
    this.#turnSoon();
  }

  #query(query: QueryBatch, isLocal: boolean): void {
    if (isLocal) {
      if (this.#options.replica.lastApplied < query.minIndex) this.#queries.park(query.minIndex, query);
      else this.#queries.letIn(query);
      return;
    }
    this.#headReads.add(this.#queries.add(query));
  }

  /** Answers queries and sends replies, once for everything that has arrived. */
  #turnSoon(): void {
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    void this.#options.clock.delay(0).then(() => {
      this.#isTurnDue = false;
      if (this.#over.signal.aborted) return;
      const isDone = this.#answerer.answer();
      this.#replies.tell();
      if (!isDone) this.#turnSoon();
    });
  }

  #takeAlone(): boolean {
    const isAlone = this.#isAlone;
    this.#isAlone = false;
    return isAlone;
  }

  #writeStateIfDue(isMine: boolean): void {
    if (this.#isStateDue || this.#logBytes < Math.max(this.#options.minLogBytes, this.#manifest.bytes)) return;
    this.#isStateDue = true;
    this.#writeDueState(isMine ? 0 : OTHERS_WAIT_MS)
      .catch((error) => this.#fail(error))
      .finally(() => {
        this.#isStateDue = false;
      });
  }

  async #writeDueState(waitMs: number): Promise<void> {
    const { clock } = this.#options;
    const { generation } = this.#manifest;
    await clock.delay(waitMs);
    // Another host may have written one meanwhile.
    if (this.#over.signal.aborted || this.#manifest.generation !== generation) return;
    const isWritten = await this.#writeState().catch((error: unknown) => {
      // Without room in etcd, the log goes on until the commands stop.
      if (isRefusal(error)) return false;
      throw error;
    });
    if (!isWritten) await clock.delay(OTHERS_WAIT_MS);
  }

  async #writeState(): Promise<boolean> {
    const guard = this.#guard;
    return guard !== undefined && this.#states.write(guard, this.#generation, this.#manifest.generation);
  }
}

function replaced(): RaftError {
  return new RaftError("ERR_MACHINE_MODULE", "a host with another version of the state machine has taken over");
}
