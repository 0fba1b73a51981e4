import { mkdirSync } from "node:fs";
import { errorTagOf } from "../../../base/errors/error-data.ts";
import { InvariantError, invariant } from "../../../base/errors/errors.ts";
import { DurableState } from "../../../cluster/replica/durable-state.ts";
import { Replica } from "../../../cluster/replica/replica.ts";
import { pack } from "../../../machine/codec/codec.ts";
import { stateRecords } from "../../../machine/durable-content.ts";
import { OBJECT_VERSIONS } from "../../../machine/offers.ts";
import { EntryReader } from "../../../raft/entry.ts";
import { noGate } from "../../../storage/gate.ts";
import type { Answerer } from "../../../storage/inspection/answering.ts";
import { brokenFile } from "../../../storage/lmdb/lmdb-records.ts";
import { LmdbStore } from "../../../storage/lmdb.ts";
import type { GradualTable, PeerStore } from "../../../storage/store.ts";
import { readMeta, type Side, type SnapshotPointer } from "../../../storage/tables/layout.ts";
import { readBatches } from "../../../storage/tables/log-records.ts";
import { pageOf, recordAt, sideOf, viewOf } from "../../../storage/tables/machine-records.ts";
import { openLog } from "../../../storage/tables/opening.ts";
import type { ReadableRecords } from "../../../storage/tables/records.ts";
import { chunksOf } from "../../../storage/tables/snapshot-records.ts";
import ObjectStore from "../store/object-store.ts";

// Runs in the process that reads a store; see storage/inspection/answering.ts.

/** About how many bytes of the log are read at a time. */
const LOG_BYTES = 256 << 10;

export interface AnswererOptions {
  /** The store's peer, for errors. */
  readonly peer: string;
  /** A folder that does not exist yet, and that the caller removes. */
  readonly scratch: string;
  /** Whether to read the whole on-disk state first, to check that none of its records is missing. */
  readonly checksAll: boolean;
}

/**
 * Answers the queries of the object store as the peer would after applying its whole log. The on-disk state is read in
 * place, and the changes of later entries stay in memory. Only a snapshot that the peer has not restored yet is unpacked
 * into the scratch folder, since its records are in no order.
 *
 * Every answer is undefined if the store has no objects, or has them in format 1.
 */
export default async function openAnswerer(records: ReadableRecords, options: AnswererOptions): Promise<Answerer> {
  const machine = readMeta(records, "machine");
  const pointer = readMeta(records, "snapshot");
  const [applied, snapshot] = [machine?.applied, pointer?.info];
  const isPacked = (snapshot?.index ?? 0) > (applied?.index ?? 0);
  const base = isPacked ? snapshot : applied;
  if (base !== undefined && base.version < OBJECT_VERSIONS) return { answer: () => undefined, close: async () => {} };
  if (options.checksAll && !isPacked) for (const _ of stateRecords(viewOf(records, sideOf(machine))));
  const scratch = isPacked ? await openScratch(options) : undefined;
  const close = async () => scratch?.close();
  const state = new DurableState(new ObjectStore(), scratch?.machine ?? onDiskTable(records, sideOf(machine)));
  const replica = new Replica(options.peer, state, { enter() {}, leave() {} });
  try {
    replica.start({ applied, snapshot }, () => (pointer === null ? [] : chunksOf(records, pointer)));
    applyLog(replica, records, pointer);
  } catch (error) {
    const tag = errorTagOf(error);
    if (tag === "needs-replay" || tag === "needs-import") return { answer: () => undefined, close };
    await close();
    throw brokenFile((error as Error).cause) ?? error;
  }
  return { answer: (query) => answerOf(replica, query), close };
}

function onDiskTable(records: ReadableRecords, side: Side): GradualTable {
  const refuse = () => {
    throw new InvariantError("the state of a store that was opened for reading can only be read");
  };
  return {
    get: (key) => recordAt(records, side, key),
    page: (range) => pageOf(records, side, range),
    freeze: refuse,
    replace: refuse,
    beginReplacement: refuse,
  };
}

function openScratch({ peer, scratch: path }: AnswererOptions): Promise<PeerStore> {
  mkdirSync(path, { mode: 0o700 });
  const identity = { cluster: "scratch", peer, store: "scratch" };
  const configuration = { voters: [peer] };
  return LmdbStore.open({ path, identity, configuration, born: false, durability: "process", gate: noGate });
}

function applyLog(replica: Replica, records: ReadableRecords, pointer: SnapshotPointer | null): void {
  const { log } = openLog(records, pointer?.info);
  while (replica.lastApplied < log.lastIndex) {
    for (const batch of readBatches(records, log, replica.lastApplied + 1, LOG_BYTES)) {
      replica.apply(new EntryReader(batch, replica.lastApplied + 1), batch.lastIndex);
    }
  }
}

function answerOf(replica: Replica, query: unknown): unknown {
  const answer = replica.answer(pack(query), true);
  invariant(!("work" in answer), () => "a query that counts as prepared needs a preparation");
  if (answer.threw !== undefined) throw new Error(answer.threw.message);
  return answer.result;
}
