import { areDetails } from "../../base/thrown.ts";
import { readIndex } from "../classes/index-definition.ts";
import { CLASS_NAME, checkName, MAX_ID_BYTES, MAX_KEY_BYTES, MAX_NAME_BYTES, quote } from "../common/limits.ts";
import { checkQueue } from "../methods/plan-task.ts";
import { nextOccurrence } from "../schedules/cron.ts";
import { readRate } from "../schedules/rate.ts";
import { readRetryPolicy } from "../schedules/retry.ts";
import { isPrimitive, type Json } from "../values/format.ts";
import { isRecord, mapReferences } from "../values/references.ts";
import {
  type Address,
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
const VALUE: Rule = ["a value", (value) => value !== undefined];
const TRUE: Rule = ["true", (value) => value === true];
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
  arguments: ["an array", Array.isArray] as Rule,
  shared,
  isDropped: optional(TRUE),
};
const CALLBACK = optional([
  "an object with class, id, method and arguments",
  (value) => isRecord(value) && Object.entries(CALLBACK_RULES).every(([name, [, test]]) => test(value[name])),
]);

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
    gaps: optional(["pairs of positions in ascending order", areGaps]),
  },
  index: {
    class: TEXT,
    name: TEXT,
    fields: TEXTS,
    unique: ["true or false", (value) => typeof value === "boolean"],
    each: optional(TEXT),
  },
  object: {
    ...ADDRESS,
    version: COUNT,
    compatibleSince: optional(COUNT),
    fields: ["an object", isRecord],
    declared: TEXTS,
    shared,
  },
  timer: {
    ...ADDRESS,
    key: TEXT,
    method: TEXT,
    arguments: ["an array", Array.isArray],
    shared,
    at: TIME,
    order: COUNT,
    due: DUE,
    everyMs: optional(["a number above 0", (value) => Number.isFinite(value) && (value as number) > 0]),
    cron: optional(TEXT),
    timeZone: optional(TEXT),
    retry: optional(VALUE),
    failingSince: optional(TIME),
    skipsMissed: optional(["true or false", (value) => typeof value === "boolean"]),
    failures: optional(COUNT),
    error: optional(TEXT),
    errorDetails: DETAILS,
    postponedSince: optional(TIME),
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
  },
  rate: {
    queue: TEXT,
    max: COUNT,
    perMs: COUNT,
    handouts: optional(["pairs of a time and a number of attempts, oldest first", areHandouts]),
  },
  heir: ADDRESS,
  receipt: { key: TEXT, expires: COUNT, fingerprint: TEXT, result: VALUE, shared },
  event: { ...ADDRESS, position: COUNT, eventId: optional(TEXT), time: optional(TIME), event: VALUE, shared },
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
  const rules = RULES[type as Line["type"]];
  for (const [name, [expected, test]] of Object.entries(rules)) {
    if (!test(rest[name])) throw new Error(`${name}: expected ${expected}, got ${quote(rest[name])}`);
  }
  const unknown = Object.keys(rest).find((name) => !Object.hasOwn(rules, name));
  if (unknown !== undefined) throw new Error(`a line of the type ${type} has no property ${quote(unknown)}`);
  const line = json as unknown as Line;
  checkNames(line);
  if (line.type === "timer") checkRules(line);
  else if (line.type === "task") checkTask(line);
  else if (line.type === "rate") checkRate(line);
  if (line.type === "object") checkValues(Object.values(line.fields), line, 0);
  else if (line.type === "timer") checkValues([line.arguments], line, 1);
  else if (line.type === "receipt") checkValues([line.result], line, 1);
  else if (line.type === "event") checkValues([line.event], line, 1);
  return line;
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
  if (!("class" in line) || (line.class === "" && "id" in line && line.id === "")) return;
  if (!CLASS_NAME.test(line.class)) throw new Error(`class: expected an identifier, got ${quote(line.class)}`);
  checkName("class", line.class, MAX_NAME_BYTES);
  if (line.type === "index") readIndex(line.name, { fields: line.fields, unique: line.unique, each: line.each });
  else checkName("id", line.id, MAX_ID_BYTES);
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
