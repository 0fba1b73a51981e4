import type { Replica } from "../actors/peer/replica.ts";
import { Snapshotter } from "../actors/peer/snapshotter.ts";
import { EtcdError } from "../etcd/errors.ts";
import type { Fields } from "../etcd/proto/messages.ts";
import type { Clock } from "./clock.ts";
import type { Insistent } from "./etcd.ts";
import { decodeJson, encodeJson, type Guard, type Layout, type Manifest } from "./layout.ts";

/** The size of a part of a state. */
const CHUNK_BYTES = 512 << 10;

/** The surroundings of a state writer. */
export interface StateWriterOptions {
  readonly requests: Insistent;
  readonly layout: Layout;
  readonly clock: Clock;
  readonly replica: Replica;
  readonly host: string;
  /** The host's present lease. */
  readonly lease: () => bigint;
  /** Whether etcd's history may be compacted, since nobody else needs it. */
  readonly compacts: boolean;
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
 * that stood still until the lock had expired changes nothing.
 */
export class StateWriter {
  readonly #options: StateWriterOptions;
  /** The `create_revision` of this host's lock. */
  #lock: number | undefined;
  #onFrozen: ((frozen: Frozen) => void) | undefined;

  constructor(options: StateWriterOptions) {
    this.#options = options;
  }

  /**
   * Begins a generation, and writes the state before it.
   * @param before the generation of the last state, up to which etcd's history may be compacted.
   * @returns false if another host has the lock, or has taken it meanwhile.
   */
  async write(guard: Guard, generation: number, before: number): Promise<boolean> {
    if (!(await this.#takeLock())) return false;
    try {
      const frozen = new Promise<Frozen>((resolve) => {
        this.#onFrozen = resolve;
      });
      return (await this.#beginGeneration(guard, generation)) && (await this.#writeFrozen(await frozen, before));
    } finally {
      await this.#releaseLock();
    }
  }

  /** The log has come to a guard that this host has put. */
  guarded(generation: number): void {
    if (this.#onFrozen === undefined) return;
    this.#onFrozen(this.freeze(generation));
    this.#onFrozen = undefined;
  }

  /** Freezes the present state, which is that before a generation. */
  freeze(generation: number): Frozen {
    const { replica } = this.#options;
    const { lastApplied: index, lastTime: time, version } = replica;
    const head = { index, term: generation, time, version, configuration: { voters: [] } };
    return { generation, state: new Snapshotter(replica, head, CHUNK_BYTES) };
  }

  /** Writes a state that was frozen before. @returns false if another host has the lock. */
  async writeEarlier(frozen: Frozen, before: number): Promise<boolean> {
    if (!(await this.#takeLock())) return false;
    try {
      return await this.#writeFrozen(frozen, before);
    } finally {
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
    const { layout, clock, requests, compacts, replica } = this.#options;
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
    try {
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
        }
      }
      const { succeeded } = await this.#change([
        { request_put: { key: layout.manifest, value: encodeJson(manifest) } },
      ]);
      if (!succeeded) return false;
      await this.#change([
        { request_delete_range: layout.batches(0, generation) },
        { request_delete_range: layout.chunks(0, generation) },
      ]);
      // It is only about room: etcd may refuse it to this user, or have compacted more already.
      if (compacts && before > 0) await requests.etcd.call("Compact", { revision: before }).catch(() => {});
      return true;
    } finally {
      replica.releaseSnapshot();
    }
  }

  async #takeLock(): Promise<boolean> {
    if (this.#lock !== undefined) return false;
    // Nobody else may begin meanwhile in this thread.
    this.#lock = -1;
    const { requests, layout, lease, host } = this.#options;
    const key = layout.lock;
    const value = Buffer.from(host);
    try {
      const { succeeded, header, responses } = await requests.call("Txn", {
        compare: [{ target: "CREATE", result: "EQUAL", key, create_revision: 0 }],
        success: [{ request_put: { key, value, lease: lease() } }],
        failure: [{ request_range: { key } }],
      });
      const held = responses[0]?.response_range?.kvs[0];
      if (succeeded) this.#lock = header?.revision;
      // An earlier attempt may have succeeded, and its answer was lost.
      else this.#lock = held !== undefined && value.equals(held.value) ? held.create_revision : undefined;
    } catch (error) {
      this.#lock = undefined;
      // The lease has expired, and the host will have another one soon.
      if (error instanceof EtcdError && error.code === "NOT_FOUND") return false;
      throw error;
    }
    return this.#lock !== undefined;
  }

  async #releaseLock(): Promise<void> {
    this.#onFrozen = undefined;
    try {
      await this.#change([{ request_delete_range: { key: this.#options.layout.lock } }]);
    } finally {
      this.#lock = undefined;
    }
  }

  /** Changes keys if this host still has the lock. */
  #change(success: Fields<"RequestOp">[], compare: Fields<"Compare">[] = [], failure: Fields<"RequestOp">[] = []) {
    const { requests, layout } = this.#options;
    const isMine = { target: "CREATE", result: "EQUAL", key: layout.lock, create_revision: this.#lock ?? -1 } as const;
    return requests.call("Txn", { compare: [isMine, ...compare], success, failure });
  }
}
