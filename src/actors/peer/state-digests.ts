import { isUtf8 } from "node:buffer";
import { equalBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/crc32.ts";
import type { StateDigests } from "../../cluster/directory/evidence-file.ts";
import type { Replica } from "../../cluster/replica/replica.ts";
import { runAt } from "../../machine/command-clock.ts";

/** A larger snapshot is not read to its end. A small log can build a large state. */
const MAX_BYTES = 32 << 20;

export type DigestedReplica = Pick<Replica, "freeze" | "lastApplied" | "lastTime">;

/** The digests of the present state. Undefined if `snapshot` fails. */
export function digestState(replica: DigestedReplica): StateDigests | undefined {
  const bytes = readState(replica, () => false);
  return bytes && digestsOf(bytes);
}

/**
 * The digests of the present state, if a correct replay can be expected to reproduce them. That excludes bytes that
 * vary between two calls, and binary ones: compression turns another order of the same values into other bytes.
 * @param isLate whether the first call has taken too long.
 */
export function digestStableState(replica: DigestedReplica, isLate: () => boolean): StateDigests | undefined {
  const first = readState(replica, isLate);
  if (first === undefined || !isUtf8(first)) return undefined;
  const second = readState(replica, () => false);
  return second !== undefined && equalBytes(first, second) ? digestsOf(first) : undefined;
}

/** Calls `snapshot` with the clock and the random numbers of the last entry, which are the same in a replay. */
function readState(replica: DigestedReplica, isLate: () => boolean): Buffer | undefined {
  try {
    return runAt({ index: replica.lastApplied, time: replica.lastTime }, () => {
      const pieces: Uint8Array[] = [];
      let byteLength = 0;
      for (const piece of replica.freeze().pieces) {
        byteLength += piece.byteLength;
        if (byteLength > MAX_BYTES || isLate()) return undefined;
        pieces.push(piece);
      }
      return Buffer.concat(pieces);
    });
  } catch {
    // The app has not asked for this snapshot, so its failure is not reported.
    return undefined;
  }
}

function digestsOf(bytes: Uint8Array): StateDigests {
  const counts = new Uint32Array(256);
  for (const byte of bytes) counts[byte] = (counts[byte] as number) + 1;
  return { inOrder: crc32(bytes), anyOrder: crc32(new Uint8Array(counts.buffer)) };
}
