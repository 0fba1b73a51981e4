import { randomUUID } from "node:crypto";
import { equalBytes } from "../../../base/bytes/bytes.ts";
import { crc32 } from "../../../base/bytes/crc32.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { withAdvice } from "../../../cluster/directory/advice.ts";
import { type Batch, sliceBatch, stampBatch } from "../../../raft/entry.ts";
import type { OpenBackup } from "../../../storage/backup/read-backup.ts";
import { fillerNoop, withoutMembers } from "../../../storage/backup/without-members.ts";
import type { Fields } from "../../etcd/proto/messages.ts";
import { pastOf } from "../constructor-seed.ts";
import { occupied } from "../join.ts";
import { decodeJson, encodeBatch, encodeJson, type Guard } from "../layout.ts";
import type { PrefixClient } from "../log/stored-log.ts";

/** The approximate size of one put. */
const PUT_BYTES = 512 << 10;
const OTHER_PREFIX = "Choose another prefix";

/** What was moved. */
export interface MoveResult {
  /** The id of the state machine at its destination. */
  readonly cluster: string;
  /** The index of its last command. */
  readonly lastIndex: number;
  /** The size of its snapshot and log, in bytes. */
  readonly bytes: number;
}

/** Fills an empty prefix. */
export class Mover {
  readonly #place: PrefixClient;
  readonly #cluster = randomUUID();
  /** The revision of the guard, which each transaction requires. */
  #guard = 0;
  #chunks = 0;
  readonly #batches: string[] = [];
  #bytes = 0;
  /** Covers everything written, in order. */
  #checksum = 0;

  constructor(place: PrefixClient) {
    this.#place = place;
  }

  /** Writes a backup, reads it back, and then opens the prefix for hosts. */
  async fill({ header, parts }: OpenBackup): Promise<MoveResult> {
    const { layout } = this.#place;
    const guard: Omit<Guard, "format"> = {
      cluster: this.#cluster,
      code: null,
      kinds: header.machineKinds,
      former: [],
      isClosing: false,
      by: "move",
      past: pastOf(header),
    };
    await this.#begin(guard);
    // Without a snapshot the backup begins at entry 2. Entry 1 was the peers' configuration.
    if (header.state === null) await this.#addBatch(stampBatch(fillerNoop(), FIRST));
    for await (const part of parts) {
      if (part.kind === "state") await this.#add(layout.chunk(this.#guard, this.#chunks++), part.data);
      else
        for (const batch of part.batches)
          for (const piece of inPieces(withoutMembers(batch))) await this.#addBatch(piece);
    }
    await this.#check();
    const generation = this.#guard;
    // The initial state is not stored.
    const manifest = header.state?.index ? { ...header.state, generation, chunks: this.#chunks, batches: 0 } : null;
    await this.#change([
      ...(manifest === null ? [] : [{ request_put: { key: layout.manifest, value: encodeJson(manifest) } }]),
      { request_put: { key: layout.guard, value: encodeJson(guard) } },
    ]);
    return { cluster: guard.cluster, lastIndex: header.lastIndex, bytes: this.#bytes };
  }

  /** Claims the prefix, deleting anything that an interrupted move left there. */
  async #begin(guard: Omit<Guard, "format">): Promise<void> {
    const { requests, layout } = this.#place;
    const value = encodeJson({ ...guard, isFilling: true });
    for (;;) {
      const { succeeded, header, responses } = await requests.call("Txn", {
        compare: [{ target: "CREATE", result: "EQUAL", ...layout.everything, create_revision: 0 }],
        success: [{ request_put: { key: layout.guard, value } }],
        failure: [{ request_range: { key: layout.guard } }, { request_range: { ...layout.everything, limit: 1 } }],
      });
      const [found, other] = responses.map(({ response_range }) => response_range?.kvs[0]);
      if (succeeded || (found !== undefined && equalBytes(found.value, value))) {
        this.#guard = found?.mod_revision ?? header?.revision ?? 0;
        return;
      }
      const former = found && decodeJson<Guard>(found.key, found.value);
      if (found === undefined || !isReplaceable(former, guard)) throw taken(other?.key ?? "", former, guard);
      await this.#deleteMove(found.mod_revision);
    }
  }

  /**
   * Deletes the keys of an earlier move, unless its guard has changed.
   * @throws RaftError `ERR_INVALID_OPTION` if the prefix has other keys too. Nothing is deleted then.
   */
  async #deleteMove(generation: number): Promise<void> {
    const { requests, layout } = this.#place;
    const moved = layout.moved(generation + 1);
    const others = layout.outside(moved);
    const { responses } = await requests.call("Txn", {
      compare: [
        { target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: generation },
        ...others.map((range) => ({ target: "CREATE", result: "EQUAL", ...range, create_revision: 0 }) as const),
      ],
      success: moved.map((range) => ({ request_delete_range: range })),
      failure: [{ key: layout.guard }, ...others].map((range) => ({
        request_range: { ...range, limit: 1, keys_only: true },
      })),
    });
    const [guard, ...found] = responses.map(({ response_range }) => response_range?.kvs[0]);
    const other = found.find((kv) => kv !== undefined);
    if (guard?.mod_revision === generation && other !== undefined) throw withAdvice(occupied(other.key), OTHER_PREFIX);
  }

  async #addBatch({ bytes }: Batch): Promise<void> {
    const { layout } = this.#place;
    const value = encodeBatch(0, [bytes]);
    const key = layout.batch(this.#guard, "move", this.#batches.length, value.length);
    this.#batches.push(key);
    await this.#add(key, value, [{ request_put: { key: layout.head, value: Buffer.from(key, "latin1") } }]);
  }

  /** Puts a key at most once: a late duplicate of the request must not change the revision order. */
  async #add(key: string, value: Uint8Array, more: readonly Fields<"RequestOp">[] = []): Promise<void> {
    this.#checksum = crc32(value, this.#checksum);
    this.#bytes += value.length;
    await this.#change(
      [{ request_put: { key, value } }, ...more],
      [{ target: "CREATE", result: "EQUAL", key, create_revision: 0 }],
      true,
    );
  }

  async #change(
    success: readonly Fields<"RequestOp">[],
    compare: readonly Fields<"Compare">[] = [],
    isLarge = false,
  ): Promise<void> {
    const { requests, layout } = this.#place;
    const isMine = { target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: this.#guard } as const;
    const { succeeded, responses } = await requests.call(
      "Txn",
      {
        compare: [isMine, ...compare],
        success,
        failure: [{ request_range: { key: layout.guard } }],
      },
      isLarge,
    );
    if (succeeded) return;
    // If the prefix is still ours, an earlier attempt succeeded and its response was lost.
    const guard = responses[0]?.response_range?.kvs[0];
    if (guard !== undefined && decodeJson<Guard>(guard.key, guard.value).cluster === this.#cluster) return;
    throw new RaftError("ERR_STORAGE_FAILED", "another move into the same prefix has begun");
  }

  /** Reads everything back. */
  async #check(): Promise<void> {
    const { requests, layout } = this.#place;
    const keys = [...Array.from({ length: this.#chunks }, (_, at) => layout.chunk(this.#guard, at)), ...this.#batches];
    let checksum = 0;
    for (const key of keys) {
      const { kvs } = await requests.call("Range", { key }, true);
      checksum = crc32(kvs[0]?.value ?? new Uint8Array(), checksum);
    }
    if (checksum !== this.#checksum)
      throw new RaftError("ERR_STORAGE_FAILED", "the data read back from etcd differs from what was written");
  }
}

/**
 * Whether a prefix holds nothing that the source lacks: an unfinished move, or an earlier move of the same cluster that
 * no host has opened. A process that is killed after its last request leaves the latter.
 */
function isReplaceable(found: Guard | undefined, { past }: Pick<Guard, "past">): boolean {
  if (found?.isFilling) return true;
  const [before, now] = [found?.past?.at(-1), past?.at(-1)];
  if (found?.code !== null || before === undefined || now === undefined) return false;
  return before.cluster === now.cluster && before.lastIndex <= now.lastIndex;
}

function taken(key: string, found: Guard | undefined, { past }: Pick<Guard, "past">): RaftError {
  const isMoved = found?.past?.at(-1)?.cluster === past?.at(-1)?.cluster;
  const advice = isMoved
    ? "This cluster was already moved there completely. Start hosts on that prefix, or choose another one for a second copy"
    : OTHER_PREFIX;
  return withAdvice(occupied(key), advice);
}

const FIRST = { firstIndex: 1, term: 1, time: 0 };

/** Splits a batch that is too large for one request. */
function* inPieces(batch: Batch): Generator<Batch> {
  for (let from = batch.firstIndex; from <= batch.lastIndex;) {
    const piece = sliceBatch(batch, from, batch.lastIndex, PUT_BYTES);
    yield piece;
    from = piece.lastIndex + 1;
  }
}
