import { getEnvironmentData, type ResourceLimits, setEnvironmentData } from "node:worker_threads";

// Fits the defaults of caches, buffers and young generations to the memory limit of the process, which a container usually sets.

const MIB = 1 << 20;
/** The usual sizes suit a process with at least this much memory. */
const AMPLE_BYTES = 2_048 * MIB;
/** No size shrinks by more than this many halvings. */
const MAX_HALVINGS = 4;
/** With V8's default on Node.js 26, a process that makes lone puts peaks at 400 MB instead of 260. */
const YOUNG_GENERATION_MB = 24;

/** The key under which a thread passes the limit on to those that it starts, so that all of them agree. */
const KEY = "flotilla.memoryLimit";
const inherited: unknown = getEnvironmentData(KEY);

/** The limit in bytes, or Infinity. For no limit Node.js returns 0, undefined or a huge number, by version and system. */
function memoryLimit(): number {
  if (typeof inherited === "number") return inherited;
  const limit = process.constrainedMemory?.() || Number.POSITIVE_INFINITY;
  setEnvironmentData(KEY, limit);
  return limit;
}

/**
 * The default size of a cache or buffer. Below 2 GiB it shrinks in proportion to the limit, by the nearest power of two:
 * to a quarter in 512 MiB, and to an eighth in 256 MiB.
 * @param usualBytes its size without a limit.
 */
export function fitted(usualBytes: number): number {
  const halvings = Math.round(Math.log2(AMPLE_BYTES / memoryLimit()));
  return usualBytes / 2 ** Math.max(0, Math.min(MAX_HALVINGS, halvings));
}

/**
 * The heap limits of a new thread. The young generation is small, since every busy thread fills its own, and V8 would
 * let each grow to 48 MB or more. `--max-semi-space-size` overrides that.
 *
 * The old generation must get no limit here: if one large allocation crosses it, V8 aborts the process, not the thread.
 * A full young generation only causes a collection.
 * @param usualMb the young generation's size if memory is ample.
 */
export function heapLimits(usualMb = YOUNG_GENERATION_MB): ResourceLimits {
  const allowedMb = memoryLimit() >= AMPLE_BYTES ? usualMb : Math.max(3, Math.floor(fitted(YOUNG_GENERATION_MB)));
  return { maxYoungGenerationSizeMb: Math.min(usualMb, allowedMb) };
}
