import * as v from "valibot";
import { optionsObject } from "../../../base/options/option-names.ts";
import { BOOLEAN, integerIn, numberIn } from "../../../base/options/option-types.ts";
import { parseStrictly } from "../../../base/options/parse-strictly.ts";
import { fitted } from "../../../base/system/memory-limit.ts";

/** The options that `open` and `replicate` add to those of their cluster. */
export interface CommonObjectOptions {
  /** For how long the result of a call with an `idempotencyKey` is kept, in milliseconds. Default one day. */
  readonly idempotencyMs?: number | undefined;
  /**
   * The age at which events are deleted, in milliseconds, once all consumers have handled them. Expired results of
   * idempotency keys are deleted with them. The shortest value among running processes applies.
   * Default: events are only displaced by newer ones.
   */
  readonly eventRetentionMs?: number | undefined;
  /** Whether this process runs the timers of its classes. Turn it off in a script beside the app. Default true. */
  readonly runTimers?: boolean | undefined;
  /** Whether this process counts its calls and attempts, for `activity()`, the metrics and `health()`. Default true. */
  readonly activity?: boolean | undefined;
  /**
   * Whether this process changes nothing, as for a script, a canary or a restored copy. It migrates objects
   * only in memory, defines no index, and ignores `runTimers` and `eventRetentionMs`. Any change
   * rejects with `ERR_READ_ONLY`. So does the start, if the directory or prefix is empty or has an earlier format.
   * It never restores from `archive`, and ignores that option without `attach` or `wait: "all"`. Default false.
   */
  readonly readOnly?: boolean | undefined;
}

/** The options that `open` adds to those of its cluster. */
export interface ManyObjectOptions extends CommonObjectOptions {
  /**
   * About how many bytes the loaded objects may take. Beyond it, those that were not used recently are evicted, except
   * those of the latest batch of calls. Default 64 MiB, and less if the process has a memory limit under 2 GiB.
   */
  readonly objectCacheBytes?: number | undefined;
}

/** {@link ManyObjectOptions} with their defaults. */
export interface ObjectSettings {
  readonly idempotencyMs: number;
  readonly eventRetentionMs?: number | undefined;
  readonly runTimers: boolean;
  readonly activity: boolean;
  readonly readOnly: boolean;
  /** The budget of the object cache. */
  readonly cacheBytes: number;
}

const DAY_MS = 86_400_000;
const MILLISECONDS = "a whole number of milliseconds, from 1 to that of a century";

const duration = integerIn(1, 36_525 * DAY_MS, MILLISECONDS);

/** The schema of {@link ManyObjectOptions}. */
export const objectOptionsSchema = optionsObject("", {
  idempotencyMs: v.optional(duration, DAY_MS),
  eventRetentionMs: v.optional(duration),
  runTimers: v.optional(BOOLEAN, true),
  activity: v.optional(BOOLEAN, true),
  readOnly: v.optional(BOOLEAN, false),
  objectCacheBytes: v.optional(numberIn("a number of bytes, 0 or more", 0)),
});

/** @throws RaftError `ERR_INVALID_OPTION` */
export function parseObjectOptions(options: ManyObjectOptions): ObjectSettings {
  const { objectCacheBytes, ...others } = parseStrictly(objectOptionsSchema, options);
  return {
    ...others,
    ...(others.readOnly && { runTimers: false, eventRetentionMs: undefined }),
    cacheBytes: objectCacheBytes ?? fitted(64 << 20),
  };
}
