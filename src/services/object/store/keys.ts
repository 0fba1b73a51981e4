/*
 * The keys of the object store, format 18. The name of an object contains no NUL.
 *
 *     format                     1 after a snapshot of that format was imported; 2 from the first command of a later one on
 *     v/                         the version
 *     r/<object>\0               the text of a small object; see state/whole.ts. Format 3 has none
 *     r/<object>\0<row>          the text of a row of a large one; see state/rows.ts
 *     e/<number>                 an event: [object, text, id, time]; without an id before `history`, and a time before `timed`.
 *                                From format 12 on, its text is empty once it is erased
 *     timed                      since when events expire, if they do. Format 6 has none
 *     events                     which events are kept: see `KeptEvents`
 *     history                    the `Timeline`. Format 2 lacks it, and is otherwise the same
 *     consumers                  the consumers of events, if there are any
 *     t/<object>\0<key>          a `StoredTimer`
 *     timers                     the number of the latest timer. It orders those that are due at the same time
 *     d/<class>/<due><number>    the timers of a class in the order in which they are due: <object>\0<key>
 *     o/<class>/<first><number>  those that are held, in the order in which they were first due: 0. Format 10 has none
 *     held                       how far that index is built; see held-timers.ts
 *     f/<object>\0<key>          the timers that have failed permanently: <object>\0<key>
 *     g/<queue>\0<key>           the same for tasks, which are timers of the pseudo-object <queue>. Format 5 has none
 *     h/<queue>\0<group>         a group that has a pending task: 0. See `clearGroupPositions`
 *     w/<queue>\0<group>\0<n>    the tasks that wait for the head of their group, in order: <queue>\0<key>
 *     cancelled/<queue>\0<key>   a task that is cancelled, but still blocks its group: 0. Format 15 has none
 *     c/<object>\0<key>          a task that is to call this object back
 *     origin/<object>\0<queue>\0<key>
 *                                a task that this object has enqueued, unless it is cancelled: 0. Format 16 has none
 *     origins                    while that index is being built: the key of the next task; see task-origins.ts
 *     q/<queue>                  the `QueueSizes` of a queue that has tasks or is paused
 *     p/<queue>                  a queue that is paused: true. Format 12 has none
 *     l/<queue>                  the `StoredRate` of a queue that has one. Format 9 has none
 *     m/<queue>\0<number>        a `Handout` within that rate's period
 *     queues                     the same for all queues, in formats 6 and 7. The migration splits it
 *     i/<key>                    the receipt of an idempotency key
 *     heir                       see `HEIR`. Format 7 has none
 *     x/<expires><key>           the receipts in the order in which they expire: <key>
 *     x/<expires><commit>        the same for the receipts of one commit: [<key>, ...]. Format 3 has none
 *     indexes                    the `StoredIndex`es, if there are any. Format 4 has none
 *     k/<index>/e<key><id>       an entry of an index: <id>. An exclusive key is not followed by the id
 *     k/<index>/p!<id>           an object whose key is invalid: [id, why]
 *     k/<index>/p=<key><id>      an object whose exclusive key another one has: [id, key]
 *     y/<class>                  the `LayoutsText` of a class. Format 10 has none
 *     layouts                    true, once any class has one
 *     opened                     the latest format that has taken an `UpgradeStep`. Format 11 has none
 *     opened/<class>/<version>   the `OpenedClasses`, as JSON. Format 16 has none
 *     ledger                     the `Ledger` of the objects' history; see store/history/format.ts. Format 11 has none
 *     j/<class>                  the `ClassLog` of a class
 *     a/<class>/<position>       a `StoredEntry` of its history
 *     b/<object>\0<position>     the same entries by object: 0
 *     b/<object>\0~              the position of the latest of them
 *     u/<object>                 the `Tombstone` of an object whose erasure is pending
 *     z/<number>                 the pending erasures in order: <object>
 *     n/<resolution>/<start>     the `Figures` of a minute or an hour; see activity/format.ts. Format 14 has none
 *     writers                    the last command of each process that has added to those
 *     turns                      the queue for the commit lease, if any executor waits
 *     staged                     the commits that are being staged, if any are
 *     s/<commit>/<part>          a part of one
 */

export const FORMAT = "format";
export const VERSION = "v/";
export const ROW_PREFIX = "r/";
export const EVENTS = "events";
export const TIMED_SINCE = "timed";
export const TIMELINE = "history";
export const CONSUMERS = "consumers";
export const TIMER_PREFIX = "t/";
export const TIMERS = "timers";
export const HELD_INDEX = "held";
export const ORIGIN_INDEX = "origins";
export const FAILED_PREFIX = "f/";
export const FAILED_TASK_PREFIX = "g/";
export const GROUP_PREFIX = "h/";
export const DUE_PREFIX = "d/";
export const QUEUE_PREFIX = "q/";
export const PAUSE_PREFIX = "p/";
export const RATE_PREFIX = "l/";
export const JOINED_QUEUES = "queues";
export const RECEIPT_PREFIX = "i/";
/**
 * Holds the name of the object into which an import has converted that of `replicate`, if there is one. The key of a
 * receipt is a hash that an import cannot convert, so that object keeps its former name in those hashes.
 */
export const HEIR = "heir";
export const EXPIRY_PREFIX = "x/";
export const INDEXES = "indexes";
export const INVALID = "!";
export const DUPLICATE = "=";
export const HAS_LAYOUTS = "layouts";
export const OPENED = "opened";
export const LEDGER = "ledger";
export const CLASS_LOG_PREFIX = "j/";
export const OBJECT_HISTORY_PREFIX = "b/";
export const ACTIVITY_WRITERS = "writers";
export const COMMIT_LEASES = "turns";
export const STAGED = "staged";

/** The key prefix of an object's rows. */
export function rowPrefix(object: string): string {
  return `${ROW_PREFIX}${object}\0`;
}

export function layoutsKey(className: string): string {
  return `y/${className}`;
}

export function openedClassesKey(className: string, version: number): string {
  return `opened/${className}/${version}`;
}

export function eventKey(number: number): string {
  return `e/${number}`;
}

/** The key prefix of the entries of a class's history. */
export function historyPrefix(className: string): string {
  return `a/${className}/`;
}

export function historyKey(className: string, position: number): string {
  return historyPrefix(className) + sortable(position);
}

export function objectHistoryPrefix(object: string): string {
  return `${OBJECT_HISTORY_PREFIX}${object}\0`;
}

export function objectHistoryKey(object: string, position: number): string {
  return objectHistoryPrefix(object) + sortable(position);
}

/** It follows the keys of the object's entries, so that both are mostly written to one page of the store. */
export function latestEntryKey(object: string): string {
  return `${objectHistoryPrefix(object)}~`;
}

export function activityPrefix(resolution: number): string {
  return `n/${resolution}/`;
}

export function tombstoneKey(object: string): string {
  return `u/${object}`;
}

export function erasureKey(number: number): string {
  return `z/${number}`;
}

/** The key prefix of the timers of a class that will be due. */
export function duePrefix(className: string): string {
  return `${DUE_PREFIX}${className}/`;
}

/** The key prefix of the timers of a class that are held. */
export function heldPrefix(className: string): string {
  return `o/${className}/`;
}

/** The key prefix of all records of an index. */
export function indexPrefix(index: number): string {
  return `k/${index}/`;
}

export function entryPrefix(index: number): string {
  return `${indexPrefix(index)}e`;
}

export function problemPrefix(index: number): string {
  return `${indexPrefix(index)}p`;
}

export function callbackKey(object: string, key: string): string {
  return `c/${object}\0${key}`;
}

/** The key prefix of the tasks that an object has enqueued. */
export function originPrefix(object: string): string {
  return `origin/${object}\0`;
}

export function cancelledKey(queue: string, key: string): string {
  return `cancelled/${queue}\0${key}`;
}

export function groupKey(queue: string, group: string): string {
  return `${GROUP_PREFIX}${queue}\0${group}`;
}

export function waitingPrefix(queue: string, group: string): string {
  return `w/${queue}\0${group}\0`;
}

export function handoutPrefix(queue: string): string {
  return `m/${queue}\0`;
}

export function handoutKey(queue: string, number: number): string {
  return handoutPrefix(queue) + sortable(number);
}

export function partKey(commit: string, part: number): string {
  return `s/${commit}/${part}`;
}

const SORTABLE_LENGTH = 11;
const LOW_DIGITS = 36 ** 5;

/** A safe integer, 0 or more, as text that sorts as the number does. */
export function sortable(integer: number): string {
  if (!Number.isSafeInteger(integer) || integer < 0) return integer.toString(36).padStart(SORTABLE_LENGTH, "0");
  // V8 converts an integer of more than 31 bits as a float, which is several times slower than two small ones.
  const low = integer % LOW_DIGITS;
  const high = ((integer - low) / LOW_DIGITS) | 0;
  return high.toString(36).padStart(6, "0") + (low | 0).toString(36).padStart(5, "0");
}

/** The {@link sortable} integer that begins at an offset in a key. */
export function integerAt(key: string, offset: number): number {
  return Number.parseInt(key.slice(offset, offset + SORTABLE_LENGTH), 36);
}
