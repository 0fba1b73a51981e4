import { areDetails } from "../../../base/errors/thrown.ts";
import { isPrimitive, type Json } from "../../../encoding/values/format.ts";
import { readIndex } from "../classes/index-definition.ts";
import { CLASS_NAME, checkName, MAX_ID_BYTES, MAX_KEY_BYTES, MAX_NAME_BYTES, quote } from "../common/limits.ts";
import { checkQueue } from "../methods/plan-task.ts";
import { nextOccurrence } from "../schedules/cron.ts";
import { readRate } from "../schedules/rate.ts";
import { readRetryPolicy } from "../schedules/retry.ts";
import { OBSTACLES } from "../store/history/format.ts";
import { isRecord, mapReferences } from "../values/references.ts";
import {
  type Address,
  type ChangeLine,
  type EntryLine,
  EXPORT_FORMAT,
  type Line,
  type RateLine,
  type Sharing,
  type TaskLine,
  type TimerLine,
} from "./lines.ts";

type Rule = readonly [expected: string, test: (value: Json) => boolean];

const isCount = (value: Json) => Number.isSafeInteger(value) && (value as number) >= 0;
const optional = ([expected, test]: Rule): Rule => [expected, (value) => value === undefined || test(value)];

const TEXT: Rule = ["a string", (value) => typeof value === "string"];
const TEXTS: Rule = ["an array of strings", (value) => Array.isArray(value) && value.every(TEXT[1])];
const COUNT: Rule = ["an integer, 0 or more", isCount];
const TIME: Rule = ["milliseconds since 1970", (value) => Number.isFinite(value)];
const DATE: Rule = [TIME[0], (value) => typeof value === "number" && !Number.isNaN(new Date(value).getTime())];
const VALUE: Rule = ["a value", (value) => value !== undefined];
const TRUE: Rule = ["true", (value) => value === true];
const BOOLEAN: Rule = ["true or false", (value) => typeof value === "boolean"];
const ARRAY: Rule = ["an array", Array.isArray];
const GAPS = optional(["pairs of positions in ascending order", areGaps]);
const DUE: Rule = ["whole milliseconds since 1970, or null", (value) => value === null || isCount(value)];
const DETAILS = optional([
  "an object with only code, cause and errors, which hold up to 16 errors with a name and a message of up to 500 characters",
  areDetails,
]);
const ADDRESS = { class: TEXT, id: TEXT };
const shared = optional(["an array of objects", (value) => Array.isArray(value) && value.every(hasIdentity)]);
const CALLBACK_RULES = {
  ...ADDRESS,
  method: TEXT,
  arguments: ARRAY,
  shared,
  isDropped: optional(TRUE),
};
const CALLBACK = optional([
  "an object with class, id, method and arguments",
  (value) => isRecord(value) && Object.entries(CALLBACK_RULES).every(([name, [, test]]) => test(value[name])),
]);

const KINDS: readonly Json[] = ["created", "changed", "deleted", "erased"];
const CALL_RULES = { class: optional(TEXT), id: optional(TEXT), method: TEXT };
const CHANGE_RULES = {
  path: ["a field, and optionally a key that is a primitive", isPath] as Rule,
  before: optional(VALUE),
  beforeShared: shared,
  after: optional(VALUE),
  afterShared: shared,
  isOmitted: optional(TRUE),
};

/** The properties of each type of line. Any other is refused, since it may be misspelt. */
const RULES: Readonly<Record<Line["type"], Readonly<Record<string, Rule>>>> = {
  "flotilla-objects": {
    format: [
      `1 to ${EXPORT_FORMAT}, which this version of flotilla reads`,
      (value) => isCount(value) && (value as number) >= 1 && (value as number) <= EXPORT_FORMAT,
    ],
    peers: TEXTS,
    began: optional(TEXTS),
    lastEvent: COUNT,
    gaps: GAPS,
    lastEntry: optional(COUNT),
    entryGaps: GAPS,
  },
  index: {
    class: TEXT,
    name: TEXT,
    fields: TEXTS,
    unique: BOOLEAN,
    each: optional(TEXT),
  },
  object: {
    ...ADDRESS,
    version: COUNT,
    compatibleSince: optional(COUNT),
    fields: ["an object", isRecord],
    declared: TEXTS,
    shared,
    latestEntry: optional([
      "an object with position and hash",
      (value) => isRecord(value) && isCount(value["position"]) && TEXT[1](value["hash"]),
    ]),
  },
  history: {
    class: TEXT,
    isRecorded: BOOLEAN,
    keepMs: [
      "a number above 0, or null",
      (value) => value === null || (Number.isFinite(value) && (value as number) > 0),
    ],
    dropped: COUNT,
  },
  entry: {
    ...ADDRESS,
    position: COUNT,
    at: DATE,
    kind: [`one of ${KINDS.join(", ")}`, (value) => KINDS.includes(value)],
    by: optional(TEXT),
    call: VALUE,
    changes: ARRAY,
    version: optional(COUNT),
    obstacle: optional([`one of ${OBSTACLES.join(", ")}`, (value) => OBSTACLES.some((one) => one === value)]),
    baseline: optional(ARRAY),
  },
  timer: {
    ...ADDRESS,
    key: TEXT,
    method: TEXT,
    arguments: ARRAY,
    shared,
    at: TIME,
    order: COUNT,
    due: DUE,
    everyMs: optional(["a number above 0", (value) => Number.isFinite(value) && (value as number) > 0]),
    cron: optional(TEXT),
    timeZone: optional(TEXT),
    retry: optional(VALUE),
    failingSince: optional(TIME),
    skipsMissed: optional(BOOLEAN),
    failures: optional(COUNT),
    error: optional(TEXT),
    errorDetails: DETAILS,
    postponedSince: optional(TIME),
    failedAt: optional(DATE),
    isCallback: optional(TRUE),
  },
  task: {
    queue: TEXT,
    key: TEXT,
    input: VALUE,
    shared,
    at: TIME,
    due: DUE,
    order: COUNT,
    origin: optional(TEXT),
    originId: optional(TEXT),
    group: optional(TEXT),
    isBlocked: optional(TRUE),
    isCancelled: optional(TRUE),
    onSuccess: CALLBACK,
    onFailure: CALLBACK,
    retry: optional(VALUE),
    failures: optional(COUNT),
    failingSince: optional(TIME),
    error: optional(TEXT),
    errorDetails: DETAILS,
    postponedSince: optional(TIME),
    failedAt: optional(DATE),
    stack: optional(TEXT),
  },
  pause: { queue: TEXT },
  rate: {
    queue: TEXT,
    max: COUNT,
    perMs: COUNT,
    handouts: optional(["pairs of a time and a number of attempts, oldest first", areHandouts]),
  },
  heir: ADDRESS,
  receipt: { key: TEXT, expires: COUNT, fingerprint: TEXT, result: VALUE, shared },
  event: {
    ...ADDRESS,
    position: COUNT,
    eventId: optional(TEXT),
    time: optional(TIME),
    event: optional(VALUE),
    shared,
    isErased: optional(TRUE),
  },
  consumer: { name: TEXT, position: COUNT },
  end: {},
};

/** Validates one line of an export in isolation. @throws Error, which says what is wrong. */
export function checkLine(json: Json): Line {
  if (!isRecord(json)) throw new Error(`expected a JSON object, got ${quote(json)}`);
  const { type, ...rest } = json;
  if (typeof type !== "string" || !Object.hasOwn(RULES, type)) {
    throw new Error(`type: expected one of ${Object.keys(RULES).join(", ")}, got ${quote(type)}`);
  }
  checkProperties(rest, RULES[type as Line["type"]], `a line of the type ${type}`);
  const line = json as unknown as Line;
  checkNames(line);
  if (line.type === "timer") checkRules(line);
  else if (line.type === "task") checkTask(line);
  else if (line.type === "rate") checkRate(line);
  else if (line.type === "pause") checkQueue(line.queue, "queue");
  else if (line.type === "entry") checkEntry(line);
  else if (line.type === "event" && (line.event === undefined) !== (line.isErased === true))
    throw new Error(`event: expected ${line.isErased ? "none with isErased" : "a value"}, got ${quote(line.event)}`);
  if (line.type === "object") checkValues(Object.values(line.fields), line, 0);
  else if (line.type === "timer") checkValues([line.arguments], line, 1);
  else if (line.type === "receipt") checkValues([line.result], line, 1);
  else if (line.type === "event") checkValues([line.event], line, 1);
  return line;
}

/** @param path precedes the names of the properties in errors. */
function checkProperties(json: Json, rules: Readonly<Record<string, Rule>>, what: string, path = ""): void {
  if (!isRecord(json)) throw new Error(`${what}: expected an object, got ${quote(json)}`);
  for (const [name, [expected, test]] of Object.entries(rules)) {
    if (!test(json[name])) throw new Error(`${path}${name}: expected ${expected}, got ${quote(json[name])}`);
  }
  const unknown = Object.keys(json).find((name) => !Object.hasOwn(rules, name));
  if (unknown !== undefined) throw new Error(`${what} has no property ${quote(unknown)}`);
}

function checkEntry({ call, changes, baseline = [], version, obstacle }: EntryLine): void {
  if (obstacle !== undefined && version === undefined) throw new Error("version: an entry with an obstacle needs one");
  checkProperties(call, CALL_RULES, "call", "call.");
  if ("class" in call || "id" in call) checkNames({ type: "callback", class: call.class ?? "", id: call.id ?? "" });
  for (const [name, list] of Object.entries({ changes, baseline })) {
    for (const [at, change] of list.entries()) {
      checkProperties(change, CHANGE_RULES, `${name}[${at}]`, `${name}[${at}].`);
      checkValues([change.path, change.before], { shared: change.beforeShared }, 0);
      checkValues([change.after], { shared: change.afterShared }, 0);
    }
  }
  // A reader applies the changes to the baseline.
  const keyed = new Set(changes.flatMap(({ path }) => (path.length > 1 ? [path[0]] : [])));
  const misfit = baseline.find((field) => field.path.length > 1 || (keyed.has(field.path[0]) && !mayHaveKeys(field)));
  if (misfit !== undefined)
    throw new Error(`baseline: expected whole fields, and a Map or Set where a change has a key, got ${quote(misfit)}`);
}

function mayHaveKeys({ before, beforeShared = [], isOmitted }: ChangeLine): boolean {
  const value = isRecord(before) && before.$ === "ref" ? beforeShared[(before.of as number) - 1] : before;
  return isOmitted === true || (isRecord(value) && (value.$ === "Map" || value.$ === "Set"));
}

function isPath(json: Json): boolean {
  return Array.isArray(json) && typeof json[0] === "string" && json.length <= 2 && isPrimitive(json[1]);
}

function checkRules({ cron, timeZone = "UTC", retry }: TimerLine): void {
  if (cron !== undefined) nextOccurrence({ cron, timeZone }, 0);
  if (retry !== undefined) readRetryPolicy(retry);
}

function checkRate({ queue, max, perMs }: RateLine): void {
  checkQueue(queue);
  readRate({ max, perMs });
}

function checkTask(line: TaskLine): void {
  checkQueue(line.queue);
  if (line.originId) checkNames({ type: "callback", class: line.origin ?? "", id: line.originId });
  checkValues([line.input], line, 1);
  if (line.retry !== undefined) readRetryPolicy(line.retry);
  if (line.group !== undefined || line.isBlocked) checkName("group", line.group, MAX_KEY_BYTES);
  for (const callback of [line.onSuccess, line.onFailure]) {
    if (callback === undefined) continue;
    checkNames({ type: "callback", class: callback.class, id: callback.id });
    checkValues([callback.arguments], callback, 1);
  }
}

function checkNames(line: Line | (Address & { readonly type: "callback" })): void {
  if ("key" in line) checkName("key", line.key, MAX_KEY_BYTES);
  if ("eventId" in line) checkName("eventId", line.eventId, MAX_KEY_BYTES);
  if ("name" in line) checkName("name", line.name, MAX_NAME_BYTES);
  if (!("class" in line) || (line.class === "" && "id" in line && line.id === "" && line.type !== "entry")) return;
  if (!CLASS_NAME.test(line.class)) throw new Error(`class: expected an identifier, got ${quote(line.class)}`);
  checkName("class", line.class, MAX_NAME_BYTES);
  if (line.type === "index") readIndex(line.name, { fields: line.fields, unique: line.unique, each: line.each });
  else if (line.type !== "history") checkName("id", line.id, MAX_ID_BYTES);
}

function checkValues(values: readonly Json[], { shared = [] }: Sharing, lowestId: number): void {
  mapReferences([values, shared], (id) => {
    if (id < lowestId || id > shared.length) throw new Error(`the reference ${id} is to nothing in shared`);
  });
}

function areGaps(json: Json): boolean {
  if (!Array.isArray(json)) return false;
  let lowest = 0;
  for (const gap of json) {
    if (!Array.isArray(gap) || gap.length !== 2 || !gap.every(isCount)) return false;
    if (gap[0] < lowest || gap[1] <= gap[0]) return false;
    lowest = gap[1];
  }
  return true;
}

function areHandouts(json: Json): boolean {
  const isPair = (pair: Json) =>
    Array.isArray(pair) && pair.length === 2 && Number.isFinite(pair[0]) && isCount(pair[1]);
  return Array.isArray(json) && json.every((pair, at) => isPair(pair) && (at === 0 || json[at - 1][0] <= pair[0]));
}

function hasIdentity(json: Json): boolean {
  return !isPrimitive(json) && Reflect.get(json as object, "$") !== "ref";
}
