import type { Replica } from "../actors/peer/replica.ts";
import { Snapshotter } from "../actors/peer/snapshotter.ts";
import type { Fields } from "../etcd/proto/messages.ts";
import type { Clock } from "./clock.ts";
import { type Insistent, is, isRefusal } from "./etcd.ts";
import { decodeJson, encodeJson, type Guard, type Layout, type Manifest } from "./layout.ts";
import { compact, compactionRefused, sweep } from "./reclaim.ts";

/** The size of a part of a state. */
export const CHUNK_BYTES = 512 << 10;

/** The surroundings of a state writer. */
export interface StateWriterOptions {
  readonly requests: Insistent;
  readonly layout: Layout;
  readonly clock: Clock;
  readonly replica: Replica;
  readonly host: string;
  /** The host's present lease. */
  readonly lease: () => bigint | undefined;
  /** Whether etcd's history may be compacted, since nobody else needs it. */
  readonly compacts: boolean;
  /** Resolves when the other hosts have had their say on this host's results. Rejects if the state must not be published. */
  readonly confirm: () => Promise<void>;
  /** A part of the state was written. */
  readonly onProgress: () => void;
  readonly warn: (message: string) => void;
}

/** The state before a generation. */
interface Frozen {
  readonly generation: number;
  readonly state: Snapshotter;
}

/**
 * Writes the state to etcd, so that the log before it can be deleted.
 *
 * The host that has the lock puts the guard anew, and with that begins a generation. All hosts see this at the same place
 * of the log, and the one with the lock freezes its state there. Each of its transactions requires the lock, so a host
 * that stood still until the lock had expired changes nothing. Each also puts the lock again, and requires the put before. So none
 * succeeds in an etcd that was restored from a backup without the earlier ones.
 */
export class StateWriter {
  readonly #options: StateWriterOptions;
  /** The `create_revision` of this host's lock. */
  #lock: number | undefined;
  /** The revision of its last put that was answered. */
  #lockPut = 0;
  #onFrozen: ((frozen: Frozen | undefined) => void) | undefined;

  constructor(options: StateWriterOptions) {
    this.#options = options;
  }

  get isWriting(): boolean {
    return this.#lock !== undefined;
  }

  /**
   * Begins a generation, and writes the state before it.
   * @param before the generation of the last state, up to which etcd's history may be compacted.
   * @returns false if another host has the lock, or has taken it meanwhile.
   */
  async write(guard: Guard, generation: number, before: number): Promise<boolean> {
    if (!(await this.#takeLock(generation))) return false;
    try {
      const frozen = new Promise<Frozen | undefined>((resolve) => {
        this.#onFrozen = resolve;
      });
      const state = (await this.#beginGeneration(guard, generation)) ? await frozen : undefined;
      return state !== undefined && (await this.#writeFrozen(state, before));
    } finally {
      this.#options.replica.releaseSnapshot();
      await this.#releaseLock();
    }
  }

  /** The log has come to a guard. One of another host means that this host's was not put, or was missed. */
  guarded(generation: number, isMine: boolean): void {
    this.#onFrozen?.(isMine ? this.#freeze(generation) : undefined);
    this.#onFrozen = undefined;
  }

  /** Freezes the present state, which is that before a generation. */
  #freeze(generation: number): Frozen {
    const { replica } = this.#options;
    const { lastApplied: index, lastTime: time, version } = replica;
    const head = { index, term: generation, time, version, configuration: { voters: [] } };
    return { generation, state: new Snapshotter(replica, head, CHUNK_BYTES) };
  }

  /** Writes the state of a log that is closed, and so does not change. @returns false if another host has the lock. */
  async writeClosed(generation: number, isClosed: () => boolean, before: number): Promise<boolean> {
    if (!(await this.#takeLock(generation))) return false;
    try {
      return isClosed() && (await this.#writeFrozen(this.#freeze(generation), before));
    } finally {
      this.#options.replica.releaseSnapshot();
      await this.#releaseLock();
    }
  }

  async #beginGeneration(guard: Guard, generation: number): Promise<boolean> {
    const { layout, host } = this.#options;
    const { succeeded, responses } = await this.#change(
      [{ request_put: { key: layout.guard, value: encodeJson({ ...guard, by: host }) } }],
      [{ target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: generation }],
      [{ request_range: { key: layout.guard } }],
    );
    if (succeeded) return true;
    // An earlier attempt may have put the guard, and its answer was lost.
    const present = responses[0]?.response_range?.kvs[0];
    if (present === undefined || present.mod_revision === generation) return false;
    return decodeJson<Guard>(present.key, present.value).by === host;
  }

  async #writeFrozen({ generation, state }: Frozen, before: number): Promise<boolean> {
    const { layout, clock, compacts, confirm, onProgress, warn } = this.#options;
    // The guard was put with the lock, even if the answer was lost.
    this.#lockPut = Math.max(this.#lockPut, generation);
    await sweep(this.#options, generation).catch(() => {});
    let chunk: { readonly number: number; readonly data: Uint8Array } | undefined;
    let manifest: Omit<Manifest, "format"> | undefined;
    const taker = {
      stageChunk(number: number, data: Uint8Array): boolean {
        chunk = { number, data: data.slice() };
        return true;
      },
      completeSnapshot({ index, term, time, version, chunks, bytes }: Omit<Manifest, "format" | "generation">): void {
        manifest = { generation, index, term, time, version, chunks, bytes };
      },
    };
    while (manifest === undefined || chunk !== undefined) {
      const began = clock.now();
      if (manifest === undefined) state.step(taker, () => clock.now());
      state.rest(clock.now(), clock.now() - began);
      if (chunk === undefined) await clock.delay(Math.max(1, state.wakeAt - clock.now()));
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
    await this.#change([
      { request_delete_range: layout.batches(0, generation) },
      { request_delete_range: layout.chunks(0, generation) },
    ]);
    // The history since the state before stays for hosts that lag, unless `Room` needs its room.
    if (compacts) {
      await compact(this.#options, Math.max(1, before), false).catch(
        (error) => isRefusal(error) && warn(compactionRefused(error)),
      );
    }
    return true;
  }

  /** @param generation the one that this host takes for the present. */
  async #takeLock(generation: number): Promise<boolean> {
    const { requests, layout, host } = this.#options;
    const lease = this.#options.lease();
    if (this.#lock !== undefined || lease === undefined) return false;
    // Nobody else may begin meanwhile in this thread.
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
      // An earlier attempt may have succeeded, and its answer was lost.
      else this.#lock = held !== undefined && value.equals(held.value) ? held.create_revision : undefined;
      this.#lockPut = this.#lock ?? 0;
    } catch (error) {
      this.#lock = undefined;
      // The lease has expired, and the host will have another one soon.
      if (is(error, "leaseNotFound")) return false;
      throw error;
    }
    return this.#lock !== undefined;
  }

  async #releaseLock(): Promise<void> {
    const key = this.#options.layout.lock;
    this.#onFrozen = undefined;
    try {
      await this.#options.requests.call("Txn", { compare: this.#isMine, success: [{ request_delete_range: { key } }] });
    } catch (error) {
      if (!is(error, "noSpace")) throw error;
      // A full etcd 3.4 refuses all transactions. If the lock is another host's by now, that only gives up its state.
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

  /** Changes keys if this host still has the lock, and etcd has its changes so far. */
  async #change(
    success: Fields<"RequestOp">[],
    compare: Fields<"Compare">[] = [],
    failure: Fields<"RequestOp">[] = [],
  ) {
    const { requests, layout } = this.#options;
    const key = layout.lock;
    const hasLastPut = { target: "MOD", result: "GREATER", key, mod_revision: this.#lockPut - 1 } as const;
    const putAgain = { request_put: { key, ignore_value: true, ignore_lease: true } };
    const request = { compare: [...this.#isMine, hasLastPut, ...compare], success: [...success, putAgain], failure };
    const response = await requests.call("Txn", request, true);
    if (response.succeeded) this.#lockPut = response.header?.revision ?? 0;
    return response;
  }
}
