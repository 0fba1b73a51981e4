import { closeSync, fdatasyncSync, openSync, writeSync } from "node:fs";
import { BATCH_HEADER_BYTES, ENTRY_HEADER_BYTES, EntryKind, packEntries, stampBatch } from "../../../raft/entry.ts";
import { noGate } from "../../../storage/gate.ts";
import { prepareFolder } from "../../../storage/lmdb/lmdb-file.ts";
import { openEnvironment } from "../../../storage/lmdb/lmdb-records.ts";
import type { Durability } from "../../../storage/store.ts";
import { performance } from "../../../timers.ts";
import { Latencies } from "../harness/latencies.ts";

/** What a thread writes, and for how long. */
export interface DiskTask {
  /** `sync`: file writes, each followed by fdatasync. `commit`: LMDB transactions, each with one log record. */
  readonly kind: "sync" | "commit";
  /** The thread's own folder, or for `sync` its own file. Neither exists yet. */
  readonly path: string;
  readonly durability: Durability;
  /** The size of one write. */
  readonly bytes: number;
  /** How long to measure, after a warm-up of the same length. */
  readonly seconds: number;
  /** Two Int32 words. The thread increments the first when it is ready, and starts when the second is nonzero. */
  readonly start: SharedArrayBuffer;
}

export interface DiskFigures {
  readonly writes: number;
  readonly seconds: number;
  /** Percentiles of the duration of a write, in ms. */
  readonly p50: number;
  readonly p99: number;
}

/** Writes as often as the disk allows. */
export default async function write(task: DiskTask): Promise<DiskFigures> {
  const { kind, path, durability, bytes } = task;
  const data = new Uint8Array(bytes).fill(120);
  if (kind === "sync") {
    const file = openSync(path, "w");
    try {
      // Preallocate the file. Otherwise each fdatasync would also write the new size.
      writeSync(file, data, 0, bytes, 0);
      return measure(task, () => {
        writeSync(file, data, 0, bytes, 0);
        fdatasyncSync(file);
      });
    } finally {
      closeSync(file);
    }
  }
  prepareFolder(path);
  const records = await openEnvironment({ path, durability, gate: noGate });
  try {
    // The store refuses to append after a record that is not a batch.
    const command = data.subarray(BATCH_HEADER_BYTES + ENTRY_HEADER_BYTES);
    const batch = stampBatch(packEntries(EntryKind.command, [command]), { firstIndex: 1, term: 1, time: 0 });
    let key = 1;
    return measure(task, () => {
      records.commit([{ table: "log", key: key++, value: batch.bytes, append: true }]);
    });
  } finally {
    await records.close();
  }
}

function measure({ seconds, start }: DiskTask, writeOnce: () => void): DiskFigures {
  const words = new Int32Array(start);
  Atomics.add(words, 0, 1);
  Atomics.notify(words, 0);
  Atomics.wait(words, 1, 0);
  for (const until = performance.now() + seconds * 1_000; performance.now() < until;) writeOnce();
  const latencies = new Latencies();
  const from = performance.now();
  let now = from;
  while (now < from + seconds * 1_000) {
    writeOnce();
    const after = performance.now();
    latencies.record(after - now);
    now = after;
  }
  const [p50, p99] = [latencies.quantile(0.5), latencies.quantile(0.99)];
  return { writes: latencies.count, seconds: (now - from) / 1_000, p50, p99 };
}
