import { equalBytes } from "../base/bytes/bytes.ts";
import { isObject } from "../base/is-object.ts";
import type { ByteRange } from "../raft/entry.ts";
import { pack } from "./codec/codec.ts";
import { builtInMapOf } from "./release/kinds.ts";
import type { StateReader } from "./state-machine.ts";

/*
 * The command and the query by which a cluster removes the expired keys of a key-value map; see cluster/client/sweeper.ts.
 * They belong to flotilla and not to a release of the user's: they bypass the methods of a subclass, and any version may
 * apply the command.
 */

const OWN = "\0flotilla";

/**
 * Changes the map exactly as `{ op: "sweep" }` does, which is how 0.4.0 reads it. Its result says whether due keys remain.
 * Logs contain it, so it must never change.
 */
export const OWN_SWEEP = { op: "sweep", [OWN]: true } as const;
const ENCODED = new Uint8Array(pack(OWN_SWEEP));

/** The query for the time of the next sweep, which is Infinity if no key has a deadline. */
export const NEXT_SWEEP = "\0flotilla.nextSweep";

/** The key under which a wrapper of a state machine has the {@link sweepTimerOf} that machine. */
export const SWEEP_TIMER: unique symbol = Symbol.for("flotilla.sweepTimer");

/** Answers {@link NEXT_SWEEP}. @param state that of a durable map. */
export type SweepTimer = (state?: StateReader) => number;

/** Whether a decoded command is {@link OWN_SWEEP}. An app may pass on any input, so the mark alone must bypass nothing. */
export function isOwnSweep(command: unknown): boolean {
  return isObject(command) && OWN in command && "op" in command && command.op === OWN_SWEEP.op;
}

/** Whether an encoded command is {@link OWN_SWEEP}. */
export function holdsOwnSweep({ bytes, start, end }: ByteRange): boolean {
  return end - start === ENCODED.length && equalBytes(bytes.subarray(start, end), ENCODED);
}

/** What applies a command: the machine, or for {@link OWN_SWEEP} the built-in map that it extends. */
export function applierOf<Machine extends { apply: unknown }>(
  machine: Machine,
  command: unknown,
): Pick<Machine, "apply"> {
  return (isOwnSweep(command) && builtInMapOf(machine)) || machine;
}

/** Undefined unless the machine is a built-in map, or extends one. */
export function sweepTimerOf(machine: object): SweepTimer | undefined {
  if (SWEEP_TIMER in machine) return machine[SWEEP_TIMER] as SweepTimer | undefined;
  const map = builtInMapOf(machine);
  return map && ((state) => map.query(NEXT_SWEEP, state) as number);
}
