import type { Json } from "../../../encoding/values/format.ts";
import type { IndexDefinition } from "../classes/index-definition.ts";
import type { Rate } from "../schedules/rate.ts";
import type { Declaration } from "../state/rows.ts";
import type { Gap } from "../store/events/positions.ts";
import type { ClassLog, EntryKind, StoredObstacle } from "../store/history/format.ts";
import type { Task, Timer } from "../store/protocol.ts";
import type { Handout } from "../store/work/rates.ts";

// The lines of an export. docs/internals/formats.md describes them to users. This is a stored format: add, never change.

/**
 * Format 11 lacks `isCallback`, format 10 also the `version` and `obstacle` of entries, format 9 also pauses,
 * `originId`, `failedAt` and `stack`, format 8 also history and erased events, format 7 also `compatibleSince`,
 * format 6 also `each`, rates and `postponedSince`, format 5 also `heir` and the codes and causes of errors,
 * format 4 also the `time` of events, format 3 also tasks,
 * format 2 also indexes, cron and retry policies, and format 1 also `gaps` and `eventId`. They are otherwise the same.
 */
export const EXPORT_FORMAT = 12;

/** The first line. */
export interface HeaderLine {
  readonly type: "flotilla-objects";
  readonly format: number;
  readonly peers: readonly string[];
  /** The peers that the cluster began with. Absent if its membership has never changed. */
  readonly began?: readonly string[] | undefined;
  /** The position of the latest event; 0 if there was none. */
  readonly lastEvent: number;
  /** Absent if the positions have none. */
  readonly gaps?: readonly Gap[] | undefined;
  /** The same for the entries of the objects' history. Both are absent if there was none. */
  readonly lastEntry?: number;
  readonly entryGaps?: readonly Gap[];
}

/** Names an object. Both are empty for the object of `replicate`. */
export interface Address {
  readonly class: string;
  readonly id: string;
}

/** Values are the JSON of values/format.ts. Reference 1 is the first of `shared`; in fields, 0 is the object itself. */
export interface Sharing {
  readonly shared?: readonly Json[] | undefined;
}

export interface ObjectLine extends Address, Declaration, Sharing {
  readonly type: "object";
  readonly fields: Readonly<Record<string, Json>>;
  /** The entry that has led to these fields, and their hash, by which an import notices an edit. */
  readonly latestEntry?: { readonly position: number; readonly hash: string };
}

/** The setting of a class's history. It precedes the class's entries. */
export interface HistoryLine extends Pick<ClassLog, "class" | "keepMs" | "dropped"> {
  readonly type: "history";
  readonly isRecorded: boolean;
}

/** See `HistoryEntry` and `StoredEntry`. */
export interface EntryLine extends Address {
  readonly type: "entry";
  readonly position: number;
  readonly at: number;
  readonly kind: EntryKind;
  readonly by?: string;
  /** It has an address only if that is not the entry's own, so that renaming an object needs no edit here. */
  readonly call: Partial<Address> & { readonly method: string };
  readonly changes: readonly ChangeLine[];
  /** See `EntryBody`. An `obstacle` needs a `version`. */
  readonly version?: number;
  readonly obstacle?: StoredObstacle;
  /** In the first entry of an object that existed: all its fields, each with `before`. */
  readonly baseline?: readonly ChangeLine[];
}

/** See `FieldChange`. Each side is a copy of its own, so each has its own `shared`. */
export interface ChangeLine {
  readonly path: readonly [field: string, key?: Json];
  readonly before?: Json;
  readonly beforeShared?: readonly Json[];
  readonly after?: Json;
  readonly afterShared?: readonly Json[];
  readonly isOmitted?: true;
}

/** See `Timer`. */
export interface TimerLine extends Address, Sharing, Omit<Timer, "given"> {
  readonly type: "timer";
  readonly key: string;
  readonly arguments: Json;
  /** Orders the timers that are due at the same time. */
  readonly order: number;
}

/**
 * See `Task`. An attempt that is running is left out, so the task is simply due. With `isBlocked`, the earlier task of its
 * group must be in the export too.
 */
export interface TaskLine
  extends Sharing,
    Pick<Task, "origin" | "originId" | "stack" | "group" | "isBlocked" | "isCancelled">,
    Pick<
      TimerLine,
      | "key"
      | "at"
      | "due"
      | "order"
      | "retry"
      | "failures"
      | "failingSince"
      | "postponedSince"
      | "error"
      | "errorDetails"
      | "failedAt"
    > {
  readonly type: "task";
  readonly queue: string;
  readonly input: Json;

  readonly onSuccess?: CallbackLine;
  readonly onFailure?: CallbackLine;
}

/** The rate of a queue, with the attempts that count towards it, oldest first. */
export interface RateLine extends Rate {
  readonly type: "rate";
  readonly queue: string;
  readonly handouts?: readonly Handout[];
}

/** A queue that is paused. */
export interface PauseLine {
  readonly type: "pause";
  readonly queue: string;
}

/** See `Callback`. */
export interface CallbackLine extends Address, Sharing {
  readonly method: string;
  readonly arguments: Json;
  /** Whether its object was deleted, so that it is not called. */
  readonly isDropped?: true;
}

/** See `Receipt`. */
export interface ReceiptLine extends Sharing {
  readonly type: "receipt";
  readonly key: string;
  readonly expires: number;
  readonly fingerprint: string;
  readonly result: Json;
}

/** The object that the receipts of the object of `replicate` belong to; see `HEIR` in store/keys.ts. */
export interface HeirLine extends Address {
  readonly type: "heir";
}

export interface EventLine extends Address, Sharing {
  readonly type: "event";
  readonly position: number;
  /** Without one, the event gets an id that is derived from its position and content. */
  readonly eventId?: string;
  /** The time from which its age is measured. Absent if events did not expire. */
  readonly time?: number;
  /** It has exactly one of these. An erased event keeps its line, since positions have no holes. */
  readonly event?: Json;
  readonly isErased?: true;
}

export interface ConsumerLine {
  readonly type: "consumer";
  readonly name: string;
  /** The last event that it has handled. */
  readonly position: number;
}

/** The definition of an index. Its entries are built when the app starts; if it is unique, before the first call. */
export interface IndexLine extends IndexDefinition {
  readonly type: "index";
  readonly class: string;
}

/** The last line. An export without it is truncated. */
export interface EndLine {
  readonly type: "end";
}

export type Line =
  | HeaderLine
  | IndexLine
  | ObjectLine
  | HistoryLine
  | EntryLine
  | TimerLine
  | TaskLine
  | RateLine
  | PauseLine
  | HeirLine
  | ReceiptLine
  | EventLine
  | ConsumerLine
  | EndLine;
