import { equalBytes } from "../../../base/bytes/bytes.ts";
import { invariant, RaftError } from "../../../base/errors/errors.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import type { Outcome } from "../../../base/time/outcome.ts";
import { isTooLarge } from "../../../cluster/client/call-errors.ts";
import type { Replica } from "../../../cluster/replica/replica.ts";
import { Snapshotter } from "../../../cluster/replica/snapshotter.ts";
import type { SnapshotInfo } from "../../../raft/snapshot-info.ts";
import type { Fields } from "../../etcd/proto/messages.ts";
import { is, isRefusal, refusalOf } from "../connection/etcd.ts";
import { KEEP_ALIVE_MS } from "../host-lease.ts";
import { decodeJson, encodeJson, type Guard, type Manifest } from "../layout.ts";
import type { PrefixClient } from "../log/stored-log.ts";
import { compact, compactionRefused, sweep } from "./reclaim.ts";

/** The size of a snapshot chunk. */
export const CHUNK_BYTES = 512 << 10;
/** A longer step earns no longer pause, since the holder of the lock must be seen to make progress. */
const MAX_STEP_MS = 250;

export interface SnapshotWriterOptions extends PrefixClient {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly host: string;
  /** The host's current lease. */
  readonly lease: () => bigint | undefined;
  /** See `HostLease.renew`. */
  readonly renewLease: () => Promise<void>;
  readonly onLeaseNotFound: (lease: bigint) => void;
  /** How many batches the replica's state includes. */
  readonly batches: () => number;
  /** Whether etcd's history may be compacted, since nobody else needs it. */
  readonly compacts: boolean;
  /** Resolves when the other hosts have checked this host's results. Rejects if the snapshot must not be published. */
  readonly confirm: () => Promise<void>;
  /** A guard or a manifest was put at this revision. */
  readonly onPut: (key: "guard" | "manifest", revision: number) => void;
  /** A chunk was written. */
  readonly onProgress: () => void;
  readonly warn: (message: string) => void;
}

/** What the operator is told of an attempt that would fail again. Undefined for any other error. */
export function snapshotFailureOf(error: unknown): RaftError | undefined {
  if (error instanceof RaftError) return error.code === "ERR_MACHINE_THREW" ? error : undefined;
  if (!isRefusal(error) || !isTooLarge(refusalOf(error))) return undefined;
  const message = `etcd refuses a snapshot's chunks of up to ${CHUNK_BYTES} bytes: raise its --max-request-bytes to 1048576 or more`;
  return new RaftError("ERR_STORAGE_FAILED", message, { cause: error });
}

/** The state at the start of a generation. */
interface Frozen {
  readonly generation: number;
  readonly batches: number;
  readonly snapshotter: Snapshotter;
}

/**
 * Writes a snapshot to etcd, so that the log before it can be deleted.
 *
 * The lock holder rewrites the guard, which begins a generation. All hosts see this at the same position in the log,
 * and the lock holder freezes its state there. Each of its transactions requires the lock, which fences off a host that
 * was paused until its lock expired. Each also rewrites the lock and requires the previous write, so none succeeds on
 * an etcd that was restored from a backup that lacks the earlier ones.
 */
export class SnapshotWriter {
  readonly #options: SnapshotWriterOptions;
  /** The `create_revision` of this host's lock. */
  #lock: number | undefined;
  /** The revision of the last acknowledged put of the lock. */
  #lockPut = 0;
  /** Settles when the reader reaches the next guard. */
  #frozen: Outcome<Frozen | undefined> | undefined;

  constructor(options: SnapshotWriterOptions) {
    this.#options = options;
  }

  get isWriting(): boolean {
    return this.#lock !== undefined;
  }

  /**
   * Begins a generation, and writes a snapshot of the state at its start.
   * @param before the generation of the last snapshot, up to which etcd's history may be compacted.
   * @returns false if another host holds the lock, or has acquired it meanwhile.
   * @throws RaftError `ERR_MACHINE_THREW` if the state machine throws; EtcdError
   */
  async write(guard: Guard, generation: number, before: number): Promise<boolean> {
    const { clock, lease } = this.#options;
    const heldLease = lease();
    if (!(await this.#takeLock(generation))) return false;
    try {
      const began = clock.now();
      const { promise, ...outcome } = Promise.withResolvers<Frozen | undefined>();
      this.#frozen = outcome;
      const begun = this.#beginGeneration(guard, generation).then((isBegun) => (isBegun ? promise : undefined));
      // If the watch delivers the guard first, the request may time out while the state machine blocks this thread.
      const frozen = await Promise.race([promise, begun]);
      if (frozen === undefined) return false;
      const wasSlow = clock.now() - began > KEEP_ALIVE_MS;
      const hasLock = !wasSlow || (await this.#regainLock(heldLease, frozen.generation));
      if (!hasLock) return false;
      return await this.#writeFrozen(frozen, before);
    } finally {
      await this.#release();
    }
  }

  /** The reader has reached a guard. Another host's guard means that this host's was not written, or was missed. */
  guarded(generation: number, isMine: boolean): void {
    const frozen = this.#frozen;
    this.#frozen = undefined;
    try {
      frozen?.resolve(isMine ? this.#freeze(generation) : undefined);
    } catch (error) {
      frozen?.reject(error);
    }
  }

  /** The reader has ended, so an attempt must not wait for its guard. */
  end(): void {
    this.#frozen?.resolve(undefined);
  }

  /** Freezes the current state, which is the state at the start of `generation`. */
  #freeze(generation: number): Frozen {
    const { replica, batches } = this.#options;
    const head = { ...replica.applied, term: generation, configuration: { voters: [] } };
    const snapshotter = replica.watchSnapshot(head.index, () => new Snapshotter(replica, head, CHUNK_BYTES));
    // The reader applies each batch as it arrives, so a generator over the live state must be read before the next.
    replica.readAhead();
    return { generation, batches: batches(), snapshotter };
  }

  /**
   * Writes a snapshot of a closed log, which cannot change.
   * @returns false if another host holds the lock. @throws as {@link write} does.
   */
  async writeClosed(generation: number, isClosed: () => boolean, before: number): Promise<boolean> {
    if (!(await this.#takeLock(generation))) return false;
    try {
      return isClosed() && (await this.#writeFrozen(this.#freeze(generation), before));
    } finally {
      await this.#release();
    }
  }

  async #beginGeneration(guard: Guard, generation: number): Promise<boolean> {
    const { layout, host } = this.#options;
    const { succeeded, header, responses } = await this.#change(
      [{ request_put: { key: layout.guard, value: encodeJson({ ...guard, wantsSnapshot: undefined, by: host }) } }],
      [{ target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: generation }],
      [{ request_range: { key: layout.guard } }],
    );
    // An earlier attempt, whose response was lost, may have written the guard.
    const current = responses[0]?.response_range?.kvs[0];
    this.#options.onPut("guard", (succeeded ? header?.revision : current?.mod_revision) ?? 0);
    if (succeeded) return true;
    if (current === undefined || current.mod_revision === generation) return false;
    return decodeJson<Guard>(current.key, current.value).by === host;
  }

  async #writeFrozen({ generation, batches, snapshotter }: Frozen, before: number): Promise<boolean> {
    const { layout, clock, compacts, confirm, onProgress, warn } = this.#options;
    // The lock was rewritten together with the guard, even if the response was lost.
    this.#lockPut = Math.max(this.#lockPut, generation);
    await sweep(this.#options, generation).catch(() => {});
    let chunk: { readonly number: number; readonly data: Uint8Array } | undefined;
    let manifest: Omit<Manifest, "format"> | undefined;
    const sink = {
      stageChunk(number: number, data: Uint8Array): boolean {
        invariant(chunk === undefined, () => `chunk ${number} is staged before the previous one was written`);
        chunk = { number, data: data.slice() };
        return true;
      },
      completeSnapshot({ configuration, ...described }: SnapshotInfo): void {
        manifest = { generation, ...described, batches };
      },
    };
    while (manifest === undefined) {
      const began = clock.now();
      this.#options.replica.watchSnapshot(snapshotter.index, () => snapshotter.step(sink, () => clock.now()));
      snapshotter.rest(clock.now(), Math.min(clock.now() - began, MAX_STEP_MS));
      if (chunk === undefined) await sleep(clock, Math.max(1, snapshotter.wakeAt - clock.now()));
      else {
        const key = layout.chunk(generation, chunk.number);
        const { succeeded } = await this.#change([{ request_put: { key, value: chunk.data } }]);
        if (!succeeded) return false;
        chunk = undefined;
        onProgress();
      }
    }
    await confirm();
    const { succeeded } = await this.#change([{ request_put: { key: layout.manifest, value: encodeJson(manifest) } }]);
    if (!succeeded) return false;
    this.#options.onPut("manifest", this.#lockPut);
    await this.#change([
      { request_delete_range: layout.batches(0, generation) },
      { request_delete_range: layout.chunks(0, generation) },
    ]);
    // Keep the history since the previous snapshot for lagging hosts, unless `Quota` needs the space.
    if (compacts) {
      await compact(this.#options, Math.max(1, before), false).catch(
        (error) => isRefusal(error) && warn(compactionRefused(error)),
      );
    }
    return true;
  }

  /**
   * Takes the lock again if its lease has expired. That is safe while this host's generation is current and has no
   * chunks, since no other host writes its snapshot.
   */
  async #regainLock(heldLease: bigint | undefined, generation: number): Promise<boolean> {
    await this.#options.renewLease();
    const lease = this.#options.lease();
    return lease === heldLease || this.#putLock(generation, lease);
  }

  /** @param generation the generation that this host believes is current. */
  async #takeLock(generation: number): Promise<boolean> {
    return !this.isWriting && this.#putLock(generation, this.#options.lease());
  }

  async #putLock(generation: number, lease: bigint | undefined): Promise<boolean> {
    const { requests, layout, host, onLeaseNotFound } = this.#options;
    if (lease === undefined) return false;
    // Excludes concurrent attempts in this thread.
    this.#lock = -1;
    const key = layout.lock;
    const value = Buffer.from(host);
    try {
      const { succeeded, header, responses } = await requests.call("Txn", {
        compare: [
          { target: "CREATE", result: "EQUAL", key, create_revision: 0 },
          { target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: generation },
        ],
        success: [{ request_put: { key, value, lease } }],
        failure: [{ request_range: { key } }],
      });
      const held = responses[0]?.response_range?.kvs[0];
      if (succeeded) this.#lock = header?.revision;
      // An earlier attempt, whose response was lost, may have succeeded.
      else this.#lock = held !== undefined && equalBytes(value, held.value) ? held.create_revision : undefined;
      this.#lockPut = this.#lock ?? 0;
    } catch (error) {
      this.#lock = undefined;
      if (!is(error, "leaseNotFound")) throw error;
      onLeaseNotFound(lease);
    }
    return this.#lock !== undefined;
  }

  /** Releases the frozen state and the lock. */
  async #release(): Promise<void> {
    this.#options.replica.releaseSnapshot();
    const key = this.#options.layout.lock;
    this.#frozen = undefined;
    try {
      await this.#options.requests.call("Txn", { compare: this.#isMine, success: [{ request_delete_range: { key } }] });
    } catch (error) {
      if (!is(error, "noSpace")) throw error;
      // A full etcd 3.4 refuses all transactions. If another host holds the lock by now, it merely abandons its
      // snapshot.
      await this.#options.requests.call("DeleteRange", { key });
    } finally {
      this.#lock = undefined;
    }
  }

  get #isMine(): Fields<"Compare">[] {
    const { layout, host } = this.#options;
    return [
      { target: "CREATE", result: "EQUAL", key: layout.lock, create_revision: this.#lock ?? -1 },
      { target: "VALUE", result: "EQUAL", key: layout.lock, value: Buffer.from(host) },
    ];
  }

  /** Changes keys if this host still holds the lock, and etcd has all its earlier changes. */
  async #change(
    success: Fields<"RequestOp">[],
    compare: Fields<"Compare">[] = [],
    failure: Fields<"RequestOp">[] = [],
  ) {
    const { requests, layout } = this.#options;
    invariant(this.isWriting, () => "a snapshot is written without the lock");
    const key = layout.lock;
    const hasLastPut = { target: "MOD", result: "GREATER", key, mod_revision: this.#lockPut - 1 } as const;
    const putAgain = { request_put: { key, ignore_value: true, ignore_lease: true } };
    const request = { compare: [...this.#isMine, hasLastPut, ...compare], success: [...success, putAgain], failure };
    const response = await requests.call("Txn", request, true);
    if (response.succeeded) this.#lockPut = Math.max(this.#lockPut, response.header?.revision ?? 0);
    return response;
  }
}
