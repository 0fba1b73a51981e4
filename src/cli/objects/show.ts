import { inspect } from "node:util";
import { counted } from "../../base/quantities.ts";
import { Decoder } from "../../encoding/values/decoder.ts";
import type { Json } from "../../encoding/values/format.ts";
import { classIn, idIn, nameOf, queueIn, SINGLETON } from "../../services/object/common/object-names.ts";
import {
  consumersOf,
  indexesOf,
  objectLines,
  positionsOf,
  rateLines,
  timerLines,
} from "../../services/object/data/export.ts";
import { storedEntries } from "../../services/object/data/history-lines.ts";
import type { TimerLine } from "../../services/object/data/lines.ts";
import { type Overdue, overdueWork } from "../../services/object/data/overdue.ts";
import { STAND_INS } from "../../services/object/data/stand-ins.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import type { HistoryStatus } from "../../services/object/store/history/format.ts";
import {
  type Backlog,
  HISTORY_STATUS,
  type Layouts,
  type LayoutsText,
  needsVerification,
} from "../../services/object/store/protocol.ts";
import { wallNow } from "../../timers.ts";
import { showFailures } from "./failures.ts";
import { indented, jsonOf, printable } from "./printable.ts";

// Each view yields its output in pieces, as text or as one JSON document.

/** A line for stderr, which follows the output so that it does not scroll away. */
export interface Hint {
  readonly hint: string;
}

const NAMES_PER_PAGE = 2_048;
/** How many failed timers the overview lists as JSON. */
const MAX_FAILED = 20;
const IN_FULL = { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: 100 };

/** The classes, indexes, histories, timers, queues, failed and overdue work and consumers. */
export async function* showOverview(stored: StoredObjects, isJson: boolean): AsyncGenerator<string> {
  // Work that falls due while the command reads is not overdue in the state that it shows.
  const overdue = await overdueWork(stored, stored.time ?? wallNow());
  const counts = new Map<string, { class: string; objects: number; pendingTimers: number; failedTimers: number }>();
  const of = (name: string) =>
    counts.getOrInsertComputed(name, () => ({ class: name, objects: 0, pendingTimers: 0, failedTimers: 0 }));
  for await (const names of objectNames(stored, "")) for (const name of names) of(classIn(name)).objects++;
  const failed: TimerLine[] = [];
  for await (const timer of timerLines(stored)) {
    of(timer.class)[timer.due === null ? "failedTimers" : "pendingTimers"]++;
    if (timer.due === null && failed.length < MAX_FAILED) failed.push(timer);
  }
  const { lastEvent } = await positionsOf(stored);
  const consumers = await consumersOf(stored);
  const classes = [...counts.values()];
  const indexes = (await indexesOf(stored)).map((index) => {
    const { class: of, name, fields, unique, each, phase, problems } = index;
    const status = { isBuilt: phase === "ready", ...(needsVerification(index) && { isVerified: false }), problems };
    return { class: of, name, fields, unique, ...(each && { each }), ...status };
  });
  const backlog = await stored.ask<Backlog>({ ask: "backlog" });
  const queues = backlog.queues.map(({ object, pending, failed, isPaused }) => ({
    queue: queueIn(object),
    pending,
    failed,
    isPaused,
  }));
  const rates: { queue: string; max: number; perMs: number }[] = [];
  for await (const { queue, max, perMs } of rateLines(stored)) rates.push({ queue, max, perMs });
  const history = await historiesOf(stored);
  const optional = Object.entries({ indexes, history, queues, rates, overdue }).filter(([, items]) => items.length > 0);
  if (isJson) return yield `${jsonOf({ classes, ...Object.fromEntries(optional), failed, lastEvent, consumers })}\n`;
  if (classes.length === 0) yield "no objects\n";
  else {
    const rows = classes.map((row) => [row.class || '""', row.objects, row.pendingTimers, row.failedTimers]);
    yield table(["class", "objects", "pending timers", "failed timers"], rows);
  }
  if (counts.has(SINGLETON)) yield '\nThis is the object of replicate(). To see it, give "" as the class.\n';
  if (indexes.length > 0) yield "\nindexes:\n";
  for (const { class: of, name, fields, unique, each, isBuilt, isVerified, problems } of indexes) {
    const facts = [
      unique && "unique",
      each !== undefined && `each ${printable(each)}`,
      !isBuilt && "being built",
      isVerified === false && "not verified yet",
      problems > 0 && `duplicate or invalid keys: ${problems}`,
    ];
    yield `  ${printable([`${of} ${name} (${fields.join(", ")})`, ...facts.filter(Boolean)].join(", "))}\n`;
  }
  if (history.length > 0) {
    const rows = history.map((one) => [one.class, one.isRecorded ? "yes" : "no", one.keepMs ?? "unlimited"]);
    yield `\n${table(["class with history", "recording", "keepMs"], rows)}`;
  }
  for (const one of classes) yield* showFailures(stored, one.class, one.failedTimers);
  if (queues.length > 0) {
    const rows = queues.map((one) => [one.isPaused ? `${one.queue} (paused)` : one.queue, one.pending, one.failed]);
    yield `\n${table(["queue", "pending tasks", "failed tasks"], rows)}`;
  }
  for (const one of backlog.queues) yield* showFailures(stored, one.object, one.failed);
  if (rates.length > 0) yield `\n${table(["queue with a rate", "max", "perMs"], rates.map(Object.values))}`;
  if (overdue.length > 0) yield `\noverdue:\n${overdue.map(overdueInText).join("")}`;
  yield `\nlast event: ${lastEvent}\n`;
  if (consumers.length > 0) yield `\n${table(["consumer", "position", "lag"], consumers.map(Object.values))}`;
}

/** The classes that are being recorded, or still have entries. Those of an erasure need no recording. */
export async function historiesOf(stored: StoredObjects) {
  const { logs, recorded } = await stored.ask<HistoryStatus>(HISTORY_STATUS);
  return logs.flatMap(({ class: name, keepMs, last, dropped }) => {
    const isRecorded = recorded.includes(name);
    return isRecorded || last > dropped ? [{ class: name, isRecorded, keepMs, dropped }] : [];
  });
}

/** The advice for an error about a missing object, if it has entries. Without `id`, for a whole class. */
async function historyAdvice(stored: StoredObjects, className: string, id?: string): Promise<string | undefined> {
  const { done } = await storedEntries(stored, { class: className, id, reverse: true }).next();
  return done ? undefined : "; it has a history, which --history shows";
}

/** The error for a class without objects, which cannot be told from a misspelt one. */
export async function noObjects(stored: StoredObjects, className: string): Promise<Error> {
  const advice = (await historyAdvice(stored, className)) ?? "; leave it out to see the classes";
  return new Error(`there is no object of the class ${jsonOf(className)}${advice}`);
}

/** The ids of a class. @throws Error if it has no objects. */
export async function* showIds(stored: StoredObjects, className: string, isJson: boolean): AsyncGenerator<string> {
  let isFirst = true;
  for await (const names of objectNames(stored, nameOf(className, ""))) {
    const ids = names.map(idIn);
    yield isJson ? (isFirst ? "[" : ",") + ids.map(jsonOf).join() : `${ids.map(printable).join("\n")}\n`;
    isFirst = false;
  }
  if (isFirst) throw await noObjects(stored, className);
  if (isJson) yield "]\n";
}

/** The fields and timers of an object. @throws Error if it does not exist. */
export async function* showObject(stored: StoredObjects, object: string, isJson: boolean): AsyncGenerator<string> {
  const { value: line } = await objectLines(stored, object).next();
  const title = object === SINGLETON ? "object of replicate()" : `${classIn(object)} ${jsonOf(idIn(object))}`;
  if (line === undefined)
    throw new Error(`there is no ${title}${(await historyAdvice(stored, classIn(object), idIn(object))) ?? ""}`);
  if (isJson) {
    const timers: TimerLine[] = [];
    for await (const timer of timerLines(stored, object)) timers.push(timer);
    return yield `${jsonOf({ ...line, timers })}\n`;
  }
  // Without the class, only the store tells that a later version exists.
  const layouts = await stored.ask<LayoutsText | null>({ ask: "layouts", class: classIn(object) });
  const listed = layouts === null ? [] : (JSON.parse(layouts) as Layouts).listed;
  const latest = Math.max(...listed.map(([, { version }]) => version));
  const awaited = latest > line.version ? `, not yet migrated to version ${latest}` : "";
  yield `${title}, version ${line.version}${awaited}\n${inText({ $: "Object", of: line.fields })}\n${sharedInText(line.shared)}`;
  for await (const timer of timerLines(stored, object)) yield timerInText(timer);
}

async function* objectNames(stored: StoredObjects, prefix: string): AsyncGenerator<string[]> {
  for (let after: string | undefined; ;) {
    const names: string[] = await stored.ask({ ask: "objects", prefix, after, limit: NAMES_PER_PAGE });
    if (names.length === 0) return;
    yield names;
    after = names.at(-1);
  }
}

function overdueInText(overdue: Overdue): string {
  const { key, count, since, overdueSeconds, error } = overdue;
  const [owner, kind, first] =
    "queue" in overdue
      ? [`queue ${overdue.queue}`, "task", jsonOf(key)]
      : [overdue.class || '""', "timer", `${jsonOf(key)} of ${jsonOf(overdue.id)}`];
  const amount = `${counted(count, kind)}, overdue by up to ${Math.ceil(overdueSeconds)} s`;
  const cause = error === undefined ? "" : `    last error: ${printable(error.split("\n", 1).join(""))}\n`;
  return `  ${printable(owner)}: ${amount}\n    the first is ${first}, due ${inspect(new Date(since))}\n${cause}`;
}

function timerInText(timer: TimerLine): string {
  const { key, method, arguments: values, shared, due, everyMs, cron, timeZone, failures, failedAt, error } = timer;
  const facts = [due === null ? "failed for good" : `due ${inspect(new Date(due))}`];
  if (everyMs !== undefined) facts.push(`every ${everyMs} ms`);
  if (cron !== undefined) facts.push(`cron ${jsonOf(cron)} in ${printable(timeZone ?? "UTC")}`);
  if (failures) facts.push(`failed attempts: ${failures}`);
  if (failedAt !== undefined) facts.push(`last failed ${inspect(new Date(failedAt))}`);
  const call = `${printable(method)}(${(values as Json[]).map(inText).join(", ")})`;
  const cause = error === undefined ? "" : `  last error: ${indented(error, 4)}\n`;
  return `\ntimer ${jsonOf(key)}: ${call}, ${facts.join(", ")}\n${sharedInText(shared)}${cause}`;
}

export function sharedInText(shared: readonly Json[] = []): string {
  return shared.map((json, at) => `<ref ${at + 1}> = ${inText(json)}\n`).join("");
}

/** References are shown by their numbers: `inspect` would mark only cycles, and repeat what is shared. */
export function inText(json: Json): string {
  const decoder = new Decoder(STAND_INS, (id) => ({ [inspect.custom]: () => (id === 0 ? "<this>" : `<ref ${id}>`) }));
  return inspect(decoder.decode(json), IN_FULL).split("\n").map(printable).join("\n");
}

/** An app may have a queue for each tenant, and cli-table3 takes time that grows with the square of the rows. */
function table(head: readonly string[], body: readonly (readonly unknown[])[]): string {
  const rows = [head, ...body].map((row) => row.map((cell) => printable(String(cell))));
  const widths = head.map((_, at) => rows.reduce((most, row) => Math.max(most, row[at]?.length ?? 0), 0));
  const padded = (cell: string, at: number) => cell[at === 0 ? "padEnd" : "padStart"](widths[at] ?? 0);
  return rows.map((row) => `${row.map(padded).join("  ")}\n`).join("");
}
