import { crc32 } from "../../base/bytes/crc32.ts";
import { markIn } from "../../machine/release/versions.ts";
import type { Effects, Outgoing, Save } from "../../raft/effects.ts";
import {
  type Batch,
  batchPosition,
  type Configuration,
  type ConfigurationEntry,
  configurationIn,
  forEachEntry,
} from "../../raft/entry.ts";
import type { Stored } from "../../raft/initial-state.ts";
import type { MembershipChange, Refusal } from "../../raft/membership.ts";
import type { AppendEntries, InstallSnapshot, Message, PeerId } from "../../raft/message.ts";
import type { ResolvedRaftOptions } from "../../raft/options.ts";
import type { Appended } from "../../raft/raft.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import type { LogHold } from "../../raft/snapshot-tail.ts";
import type { Role } from "../../raft/state.ts";

/** The length and checksum of bytes that the algorithm passes on without reading them. */
export interface Digest {
  readonly bytes: number;
  readonly crc: number;
}

/**
 * A batch of log entries. The record has its bytes where the algorithm receives it. In messages and writes there are
 * only the digests, which identify the entries.
 */
export interface RecordedBatch {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
  readonly time: number;
  readonly position: number;
  /** A checksum of 4 bytes for each entry, of its kind and its data. 0 for a no-op. */
  readonly digests: Uint8Array;
  /** Set if the batch is a membership change. */
  readonly configuration?: Configuration | undefined;
  /** The bytes of the whole batch with its header. Set for received batches only. */
  readonly bytes?: Uint8Array | undefined;
}

/** A message with digests in place of its entries and chunks. */
export type RecordedMessage =
  | Exclude<Message, AppendEntries | InstallSnapshot>
  | (Omit<AppendEntries, "batches"> & { readonly batches: readonly RecordedBatch[] })
  | (Omit<InstallSnapshot, "data"> & { readonly data: Digest });

/** A recorded message, and the peer that it was sent to. */
export interface RecordedOutgoing {
  readonly to: PeerId;
  readonly message: RecordedMessage;
}

/** See {@link Save}. */
export interface RecordedSave extends Omit<Save, "chunks" | "batches"> {
  readonly chunks: readonly { readonly number: number; readonly data: Digest }[];
  readonly batches: readonly RecordedBatch[];
}

/** See {@link Effects}. */
export interface RecordedEffects extends Omit<Effects, "before" | "save" | "after"> {
  readonly before: readonly RecordedOutgoing[];
  readonly save: RecordedSave | undefined;
  readonly after: readonly RecordedOutgoing[];
}

/** A call of the algorithm, with its arguments and its result. */
export type RecordedCall =
  | {
      readonly kind: "step";
      readonly from: PeerId;
      readonly incarnation: number;
      readonly message: RecordedMessage;
      readonly now: number;
    }
  | {
      readonly kind: "propose";
      /** The commands as they were given to `propose`, before the leader wrote index, term and time into them. */
      readonly packed: Uint8Array;
      readonly digests: Uint8Array;
      readonly time: number;
      readonly returned?: Appended | undefined;
    }
  | {
      readonly kind: "changeMembership";
      readonly change: MembershipChange;
      readonly time: number;
      readonly now: number;
      readonly returned?: Appended | Refusal | undefined;
    }
  | {
      readonly kind: "transferLeadership";
      readonly to: PeerId | undefined;
      readonly now: number;
      readonly returned?: Refusal | undefined;
    }
  | { readonly kind: "read"; readonly id: number; readonly returned?: boolean | undefined }
  | { readonly kind: "leaseIndex"; readonly now: number; readonly returned?: number | undefined }
  | {
      readonly kind: "stageChunk";
      readonly number: number;
      readonly data: Digest;
      readonly returned?: boolean | undefined;
    }
  | { readonly kind: "completeSnapshot"; readonly info: SnapshotInfo; readonly now: number; readonly hold?: LogHold }
  | { readonly kind: "advance" | "saved"; readonly now: number }
  | { readonly kind: "peerDied"; readonly peer: PeerId; readonly incarnation: number; readonly now: number }
  | { readonly kind: "unreachable"; readonly peer: PeerId }
  | { readonly kind: "effects"; readonly returned?: RecordedEffects | undefined };

/** The part of a peer's state that is recorded when a call has changed it. */
export interface RecordedState {
  readonly role: Role;
  readonly currentTerm: number;
  readonly votedFor: PeerId | undefined;
  readonly leader: PeerId | undefined;
  readonly commitIndex: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly wakeAt: number;
}

/** The random numbers and store reads that the algorithm requested during a call, with their results. */
export interface Asked {
  /** The random numbers. */
  readonly drawn: number[];
  /** The entries that were read from the store: the batches of each read. */
  readonly read: (readonly Uint8Array[])[];
  /** The chunks of a snapshot that were read from the store. Undefined if the store did not have one. */
  readonly chunks: (Digest | undefined)[];
}

/** A call of the algorithm with all its effects. */
export interface RecordedStep {
  readonly call: RecordedCall;
  /** Undefined if the algorithm requested nothing. */
  readonly asked?: Asked | undefined;
  /** The new values of the fields that changed. Undefined if none did. */
  readonly changed?: Partial<RecordedState> | undefined;
  /** The error that the call threw, after which the peer's thread exits. */
  readonly threw?: string | undefined;
}

/** The arguments with which the algorithm started, and its first state. */
export interface RecordStart {
  readonly format: 1;
  /** The id of the peer's cluster, if the recorder was given one. */
  readonly cluster?: string | undefined;
  readonly options: Omit<ResolvedRaftOptions, "random">;
  readonly stored: Stored;
  /** The configurations that the algorithm found by reading the log, if the store does not index them. */
  readonly scanned?: readonly ConfigurationEntry[] | undefined;
  readonly now: number;
  readonly asked?: Asked | undefined;
  readonly state: RecordedState;
}

/** The record of one incarnation of a peer. */
export interface RaftRecord {
  readonly start: RecordStart;
  readonly steps: readonly RecordedStep[];
  /**
   * Whether the record reached its maximum size before the peer exited. If so, it is unknown whether the last write
   * completed.
   */
  readonly isCut: boolean;
}

/**
 * Receives the record of one incarnation of a peer, in order. The sink owns the values that it is passed, and they are
 * not modified later.
 */
export interface RecordSink {
  start(start: RecordStart): void;
  step(step: RecordedStep): void;
  /**
   * Called before other peers or the disk can see the effects of the steps so far. A sink whose thread may die must
   * have saved them when it returns.
   */
  flush(): void;
}

/** Computes digests, once for each object. */
export class Digests {
  readonly #entries = new WeakMap<Batch, Uint8Array>();
  readonly #bytes = new WeakMap<Uint8Array, Digest>();

  /** Returns a placeholder of the same length for bytes that are not known, for which `of` returns this digest. */
  standIn(digest: Digest): Uint8Array {
    const data = new Uint8Array(digest.bytes);
    this.#bytes.set(data, digest);
    return data;
  }

  of(data: Uint8Array): Digest {
    return this.#bytes.getOrInsertComputed(data, () => ({ bytes: data.byteLength, crc: crc32(data) }));
  }

  ofEntries(batch: Batch): Uint8Array {
    return this.#entries.getOrInsertComputed(batch, () => digestEntries(batch));
  }

  /** @param whole whether to copy the bytes, too. */
  batch(batch: Batch, whole: boolean): RecordedBatch {
    const { firstIndex, lastIndex, term, time, bytes } = batch;
    const configuration = firstIndex > 1 ? configurationIn(batch)?.configuration : undefined;
    const fields = {
      firstIndex,
      lastIndex,
      term,
      time,
      position: batchPosition(batch),
      digests: this.ofEntries(batch),
      ...(configuration && { configuration }),
    };
    return whole ? { ...fields, bytes: bytes.slice() } : fields;
  }

  message(message: Message, whole: boolean): RecordedMessage {
    switch (message.type) {
      case "AppendEntries":
        return { ...message, batches: message.batches.map((batch) => this.batch(batch, whole)) };
      case "InstallSnapshot":
        return { ...message, data: this.of(message.data) };
      default:
        return message;
    }
  }

  effects(effects: Effects): RecordedEffects {
    const { before, save, after, ...rest } = effects;
    return { ...rest, before: this.#outgoing(before), save: save && this.#save(save), after: this.#outgoing(after) };
  }

  #save(save: Save): RecordedSave {
    return {
      ...save,
      chunks: save.chunks.map(({ number, data }) => ({ number, data: this.of(data) })),
      batches: save.batches.map((batch) => this.batch(batch, false)),
    };
  }

  #outgoing(outgoing: readonly Outgoing[]): RecordedOutgoing[] {
    return outgoing.map(({ to, message }) => ({ to, message: this.message(message, false) }));
  }
}

function digestEntries(batch: Batch): Uint8Array {
  const digests = new Uint8Array((batch.lastIndex - batch.firstIndex + 1) * 4);
  // The reference knows a leader's no-op by its digest of 0, whatever data it has.
  if (markIn(batch) !== undefined) return digests;
  const view = new DataView(digests.buffer);
  forEachEntry(batch, batch.firstIndex, (index, kind, data) => {
    view.setUint32((index - batch.firstIndex) * 4, crc32(data, kind), true);
  });
  return digests;
}
