import type { Applied } from "../../machine/apply.ts";
import { encode } from "../../machine/codec/codec.ts";
import { digestOf } from "../../machine/result-hash.ts";
import type { TracedOutcome } from "../monitoring/trace.ts";

/** A larger result is reported as a hash, since every peer sends each of its results to the app. */
const MAX_TRACED_BYTES = 1 << 20;

/**
 * Copies a command's outcome for an `applied` event. Call it before the next command, which may change a result that is
 * part of the state. Never throws.
 */
export function traceOutcome({ result, threw }: Applied, restoredAt: number): TracedOutcome {
  if (threw !== undefined) return { kind: "threw", name: threw.name, message: threw.message, restoredAt };
  try {
    return { kind: "returned", bytes: new Uint8Array(encode(result, "value", MAX_TRACED_BYTES)), restoredAt };
  } catch (error) {
    // The error for a value that is only too large has no cause.
    if ((error as Error).cause !== undefined) return { kind: "unencodable", restoredAt };
    return { kind: "large", hash: digestOf(result), restoredAt };
  }
}
