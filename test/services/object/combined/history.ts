import type { Kind } from "./values.ts";

// A history is plain data: what an app and its operator do, one action after the other. Leaving out any action, call or
// step gives another valid history.

export const IDS = ["a", "b", "c", "d"] as const;
export type Id = (typeof IDS)[number];

/**
 * A field, and the indexes of the children to follow from it, as in "list.0.1". It names the last object on that way
 * that a step may change.
 */
export type Place = string;

/** A new value of this kind, or the one at a place, which is then held twice. */
export type Value = Kind | { readonly at: Place };

/** The options of `schedule`, with `at` relative to the present. */
export interface When {
  readonly in?: number;
  readonly at?: number;
  readonly every?: number;
  readonly skipMissed?: boolean;
  readonly key?: string;
}

/** A step that changes the object's own fields. `grow` makes the object large, and `shrink` small again. */
export type Edit =
  | { readonly do: "assign"; readonly field: string; readonly value: Value }
  | { readonly do: "drop"; readonly field: string }
  | { readonly do: "put"; readonly at: Place; readonly key: Value; readonly value: Value }
  | { readonly do: "remove"; readonly at: Place; readonly index: number }
  | { readonly do: "bump" | "freeze" | "seal"; readonly at: Place }
  | { readonly do: "grow" | "shrink" | "breakMigration" };

/** A statement of a method. */
export type Step =
  | Edit
  | { readonly do: "look"; readonly at: Place }
  /** The error carries the value at the place. */
  | { readonly do: "throw"; readonly at?: Place }
  /** After `catch: "store"`, the caller keeps what the error carries in its field `spare`. */
  | { readonly do: "call"; readonly id: Id; readonly catch?: "ignore" | "store"; readonly steps: readonly Step[] }
  | { readonly do: "show" | "delete"; readonly id: Id }
  | { readonly do: "emit" }
  | { readonly do: "unschedule"; readonly id: Id; readonly key: string }
  | {
      readonly do: "schedule";
      readonly id: Id;
      readonly when: When;
      readonly label: string;
      readonly steps: readonly Step[];
    };

/** A call from the app. */
export type Call =
  | { readonly do: "run"; readonly id: Id; readonly label: string; readonly steps: readonly Step[] }
  | { readonly do: "show" | "delete" | "exists"; readonly id: Id };

/** One of the two executors. */
export type Side = 0 | 1;

/** `rival` are calls of the other executor, which commit just before this one's first commit arrives. */
export type Action =
  /** Calls that are made at once, and so share batches. */
  | { readonly do: "calls"; readonly on: Side; readonly calls: readonly Call[]; readonly rival: readonly Call[] }
  /** Time passes, and no timer runs. */
  | { readonly do: "wait"; readonly ms: number }
  /** Runs the timers that are due. With `race`, the other executor does too, if it has the same release. */
  | { readonly do: "timers"; readonly on: Side; readonly race: boolean; readonly rival: readonly Call[] }
  | {
      readonly do: "restart";
      readonly on: Side;
      readonly release: number;
      readonly cacheBytes: number;
      readonly commandBytes: number;
    };

export type History = readonly Action[];
