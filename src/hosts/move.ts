import { randomUUID } from "node:crypto";
import { PassThrough, Readable } from "node:stream";
import { crc32 } from "node:zlib";
import { makeBackup } from "../actors/backup/make-backup.ts";
import { formerOf, makeCluster, type RestoreResult } from "../actors/backup/make-cluster.ts";
import { readCluster } from "../actors/directory/directory.ts";
import { lockDirectory } from "../actors/directory/directory-lock.ts";
import { EtcdError } from "../etcd/errors.ts";
import type { Fields } from "../etcd/proto/messages.ts";
import { type Batch, EntryKind, packEntries, sliceBatch, stampBatch } from "../raft/entry.ts";
import { RaftError } from "../raft/errors.ts";
import { BackupEncoder, type BackupHeader } from "../storage/backup/backup-format.ts";
import { type OpenBackup, openBackup } from "../storage/backup/read-backup.ts";
import { delay, performance, wallNow } from "../timers.ts";
import { VERSION } from "../version.ts";
import type { Clock } from "./clock.ts";
import { occupied } from "./entrance.ts";
import { Insistent, refusalOf } from "./etcd.ts";
import { decodeJson, encodeBatch, encodeJson, type Guard, Layout, type Manifest } from "./layout.ts";
import { Members } from "./members.ts";
import { type EtcdOptions, parseEtcdOptions } from "./options.ts";

/** About how many bytes one put has. */
const PUT_BYTES = 512 << 10;
/** The names of the peers of a cluster that is made from the state in etcd. */
const PEERS = ["p1", "p2", "p3"];

const CLOCK: Clock = { now: performance.now, wall: wallNow, delay };

/** What was moved. */
export interface MoveResult {
  /** The id of the state machine at its new place. */
  readonly cluster: string;
  /** The index of its last command. */
  readonly lastIndex: number;
  /** The bytes of its state and log. */
  readonly bytes: number;
}

/** An etcd in which the keys of one prefix are read and written. */
interface Place {
  readonly requests: Insistent;
  readonly layout: Layout;
}

/**
 * Moves a stopped cluster from its directory to an empty prefix in etcd, with its sessions. `Host.start` then goes on with
 * it. The directory stays as it is, and a `Supervisor` can go on with that instead; the two know nothing of each other.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`; `ERR_INVALID_OPTION` if the prefix has other keys; those of `backup`;
 * `ERR_STORAGE_FAILED` if etcd refuses a request, or does not have what was written.
 */
export async function moveToEtcd(
  directory: string,
  etcd: EtcdOptions,
  { signal = new AbortController().signal }: { readonly signal?: AbortSignal } = {},
): Promise<MoveResult> {
  readCluster(directory);
  return at(etcd, signal, async (place) => {
    const lock = await lockDirectory(directory);
    try {
      const stream = new PassThrough();
      // If it fails, it destroys the stream, and with that ends the reading.
      const written = makeBackup(directory, stream, { signal });
      written.catch(() => {});
      const moved = await new Mover(place).fill(await openBackup(stream));
      await written;
      return moved;
    } finally {
      await lock.release();
    }
  });
}

/**
 * Makes a new cluster in an empty directory from the state in etcd. All hosts must be stopped. What is in etcd stays there.
 * @throws RaftError `ERR_INVALID_OPTION` if hosts are up or nothing is there; those of `restore`.
 */
export async function moveFromEtcd(
  etcd: EtcdOptions,
  directory: string,
  { signal = new AbortController().signal }: { readonly signal?: AbortSignal } = {},
): Promise<RestoreResult> {
  return at(etcd, signal, async (place) => {
    const backup = await readState(place);
    return makeCluster(Readable.from(backup), directory, undefined, signal);
  });
}

/** Connects to etcd for the time of `act`. */
export async function at<Result>(
  options: EtcdOptions,
  signal: AbortSignal,
  act: (place: Place) => Promise<Result>,
): Promise<Result> {
  const settings = parseEtcdOptions(options);
  const members = await Members.connect(settings);
  try {
    return await act({ requests: new Insistent(members, CLOCK, signal), layout: new Layout(settings.prefix) });
  } catch (error) {
    throw error instanceof EtcdError ? refusalOf(error) : error;
  } finally {
    members.close();
  }
}

/** Fills an empty prefix. */
class Mover {
  readonly #place: Place;
  readonly #cluster = randomUUID();
  /** The revision of the guard, which each transaction requires. */
  #guard = 0;
  #chunks = 0;
  readonly #batches: string[] = [];
  #bytes = 0;
  /** Of all that was written, in order. */
  #checksum = 0;

  constructor(place: Place) {
    this.#place = place;
  }

  async fill({ header, parts }: OpenBackup): Promise<MoveResult> {
    const { layout } = this.#place;
    const guard: Omit<Guard, "format"> = {
      cluster: this.#cluster,
      code: null,
      former: [],
      isClosing: false,
      by: "move",
      past: formerOf(header),
    };
    await this.#begin(guard);
    // Without a state the backup begins with entry 2. The first one was the configuration of the peers.
    if (header.state === null) await this.#addBatch(stampBatch(packEntries(EntryKind.noop, [new Uint8Array()]), FIRST));
    for await (const part of parts) {
      if (part.kind === "state") await this.#addChunk(part.data);
      else for (const batch of part.batches) for (const piece of inPieces(batch)) await this.#addBatch(piece);
    }
    await this.#check();
    const generation = this.#guard;
    const manifest = header.state && { ...header.state, generation, chunks: this.#chunks };
    await this.#change([
      ...(manifest === null ? [] : [{ request_put: { key: layout.manifest, value: encodeJson(manifest) } }]),
      { request_put: { key: layout.guard, value: encodeJson(guard) } },
    ]);
    return { cluster: guard.cluster, lastIndex: header.lastIndex, bytes: this.#bytes };
  }

  /** Takes the prefix. What an interrupted move has left there is deleted. */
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
      if (succeeded || (found !== undefined && Buffer.from(found.value).equals(value))) {
        this.#guard = found?.mod_revision ?? header?.revision ?? 0;
        return;
      }
      if (found === undefined || !decodeJson<Guard>(found.key, found.value).isFilling) throw occupied(other?.key ?? "");
      await requests.call("Txn", {
        compare: [{ target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: found.mod_revision }],
        success: [{ request_delete_range: layout.everything }],
      });
    }
  }

  async #addChunk(data: Uint8Array): Promise<void> {
    const key = this.#place.layout.chunk(this.#guard, this.#chunks++);
    await this.#add(key, data);
  }

  async #addBatch({ bytes }: Batch): Promise<void> {
    const { layout } = this.#place;
    const value = encodeBatch(0, [bytes]);
    const key = layout.batch(this.#guard, "move", this.#batches.length, value.length);
    this.#batches.push(key);
    await this.#add(key, value, [{ request_put: { key: layout.head, value: Buffer.from(key, "latin1") } }]);
  }

  /** Puts a key, once: a late copy of the request must not change the order of the revisions. */
  async #add(key: string, value: Uint8Array, more: readonly Fields<"RequestOp">[] = []): Promise<void> {
    this.#checksum = crc32(value, this.#checksum);
    this.#bytes += value.length;
    await this.#change(
      [{ request_put: { key, value } }, ...more],
      [{ target: "CREATE", result: "EQUAL", key, create_revision: 0 }],
    );
  }

  async #change(success: readonly Fields<"RequestOp">[], compare: readonly Fields<"Compare">[] = []): Promise<void> {
    const { requests, layout } = this.#place;
    const isMine = { target: "MOD", result: "EQUAL", key: layout.guard, mod_revision: this.#guard } as const;
    const { succeeded, responses } = await requests.call("Txn", {
      compare: [isMine, ...compare],
      success,
      failure: [{ request_range: { key: layout.guard } }],
    });
    if (succeeded) return;
    // An earlier attempt has succeeded and its answer was lost, unless the prefix is not ours any more.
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
      const { kvs } = await requests.call("Range", { key });
      checksum = crc32(kvs[0]?.value ?? new Uint8Array(), checksum);
    }
    if (checksum !== this.#checksum) throw new RaftError("ERR_STORAGE_FAILED", "etcd does not have what was written");
  }
}

const FIRST = { firstIndex: 1, term: 1, time: 0 };

/** Splits a batch that is too large for one request. */
function* inPieces(batch: Batch): Generator<Batch> {
  for (let from = batch.firstIndex; from <= batch.lastIndex; ) {
    const piece = sliceBatch(batch, from, batch.lastIndex, PUT_BYTES);
    yield piece;
    from = piece.lastIndex + 1;
  }
}

/** The state in etcd as a backup. */
async function* readState({ requests, layout }: Place): AsyncGenerator<Uint8Array> {
  const { kvs: guards, header } = await requests.call("Range", { key: layout.guard });
  const revision = header?.revision ?? 0;
  const guard = guards[0] && decodeJson<Guard>(layout.guard, guards[0].value);
  const { kvs: manifests } = await requests.call("Range", { key: layout.manifest, revision });
  const manifest = manifests[0] && decodeJson<Manifest>(layout.manifest, manifests[0].value);
  const { count: hosts } = await requests.call("Range", { ...layout.hosts, revision, count_only: true });
  if (hosts > 0) throw notReady(`${hosts} hosts are up, or were killed less than 10 seconds ago. Stop them first`);
  const behind = layout.batches(manifest?.generation ?? 0);
  const { count: batches } = await requests.call("Range", { ...behind, revision, count_only: true });
  if (guard === undefined || manifest === undefined || batches > 0) {
    throw notReady("there is no state that has all commands. Start the app there once more, and stop it with stop()");
  }
  const { index, term, time, version, bytes, chunks, generation } = manifest;
  const encoder = new BackupEncoder();
  const head: BackupHeader = {
    flotilla: VERSION,
    time: new Date(wallNow()).toISOString(),
    cluster: guard.cluster,
    former: guard.past,
    peers: PEERS,
    currentTerm: term,
    state: { index, term, time, version, bytes },
    lastIndex: index,
  };
  yield* encoder.begin(head);
  for (let number = 0; number < chunks; number++) {
    const { kvs } = await requests.call("Range", { key: layout.chunk(generation, number), revision });
    for (const blocks of encoder.content("state", kvs[0]?.value ?? new Uint8Array())) yield* blocks;
  }
  yield* encoder.end();
}

function notReady(why: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `the state cannot be taken from etcd: ${why}`);
}
