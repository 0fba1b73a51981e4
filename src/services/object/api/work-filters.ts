import * as v from "valibot";
import { invalidOption } from "../../../base/options/invalid-option.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { integerIn, oneOf, optionType } from "../../../base/options/option-types.ts";
import { parseTime } from "../../../base/time/parse-time.ts";
import { isWellFormed } from "../../../machine/codec/well-formed.ts";
import { errorGroupOf } from "../common/error-group.ts";
import { CLASS_NAME, checkName, MAX_ID_BYTES, MAX_KEY_BYTES, MAX_NAME_BYTES } from "../common/limits.ts";
import { classIn, SINGLETON } from "../common/object-names.ts";
import { spellingsOf } from "../common/spellings.ts";
import { checkQueue } from "../methods/plan-task.ts";
import type { TaskAction } from "../store/protocol.ts";
import { countedText } from "../store/work/work-filter.ts";
import type { WaitingState, WorkFilter, WorkState } from "../store/work/work-protocol.ts";

/**
 * The conditions that filters of tasks and timers share. An item must meet all that are given. In a list or a count, one
 * that is `undefined` is absent. A bulk action refuses it, since it would affect more than was meant.
 */
export interface WorkConditions {
  /** The key of the task or timer. */
  readonly key?: string | undefined;
  /** "retrying" and "scheduled" are the two parts of "waiting". A retry needs it, unless it names a key or a failure. */
  readonly state?: WorkState | WaitingState | undefined;
  /** The timer's object, or the one whose method has enqueued the task. Without `id`, any object of the class. */
  readonly origin?: { readonly class: string; readonly id?: string | undefined } | undefined;
  /** A part of the last error's text, with its code and causes but without its stack. It is case-sensitive. */
  readonly error?: string | undefined;
  /** Like `error`, but it ignores letter case and its own outer spaces. At most 1,000 characters. */
  readonly errorInAnyCase?: string | undefined;
  /** The last error is exactly this one, in its first 200 characters. Give a whole `error`, or one of a count's `errors`. */
  readonly exactError?: string | undefined;
  /**
   * The last error is this one, but for its numbers, ids, addresses, paths and durations. A status code must be the same. Give a
   * whole `error`, or a `group` from a count.
   */
  readonly errorGroup?: string | undefined;
  /**
   * The `asOf` of a count's details. It leaves out the work that was added since then, or has failed in a new way. It means
   * nothing after a restore or an import.
   */
  readonly asOf?: number | undefined;
  /** The last failure was at or after this time: a date, milliseconds since 1970, or a text with a zone. */
  readonly from?: Date | string | number | undefined;
  /** The last failure was before this time. */
  readonly to?: Date | string | number | undefined;
}

/** Selects tasks. */
export interface TaskFilter extends WorkConditions {
  readonly queue?: string | undefined;
}

/** Selects timers. */
export interface TimerFilter extends WorkConditions {
  /** The name of their objects' class, as in `open`. */
  readonly class?: string | undefined;
  /** The name of the method that they call. */
  readonly method?: string | undefined;
}

export type WorkKind = WorkFilter["kind"];

const SHARED = {
  key: true,
  state: oneOf("waiting", "retrying", "scheduled", "running", "failed"),
  origin: true,
  error: optionType('a part of an error\'s text, such as "503"', (part) => isErrorPart(part, MAX_ERROR_LENGTH)),
  errorInAnyCase: optionType("a part of an error's text, of up to 1,000 characters", (part) =>
    isErrorPart(part, MAX_SPELT_LENGTH),
  ),
  exactError: optionType("the text of an error", (text) => isErrorPart(text, MAX_ERROR_LENGTH)),
  errorGroup: v.string("the text of an error"),
  asOf: integerIn(0, Number.MAX_SAFE_INTEGER, "the `asOf` of a count's details"),
  from: true,
  to: true,
};
const METHOD = optionType("the name of a method", (name) => typeof name === "string" && name !== "");
const NAMES = {
  task: strictOptions<TaskFilter>("filter.", { queue: true, ...SHARED }),
  timer: strictOptions<TimerFilter>("filter.", { class: true, method: METHOD, ...SHARED }),
};
/** See `copy` of `strictOptions`. */
export const copyFilter = (kind: WorkKind, filter: WorkConditions) => NAMES[kind].copy(filter);
const ORIGIN = strictOptions<NonNullable<WorkConditions["origin"]>>("filter.origin.", { class: true, id: true });
/** A retry needs one of these: it names a state, a key or a failure. */
const RETRY_CONDITIONS = [
  "state",
  "key",
  "error",
  "errorSpellings",
  "exactError",
  "errorGroup",
  "from",
  "to",
] satisfies (keyof WorkFilter)[];
/** No stored error is longer. */
const MAX_ERROR_LENGTH = 32_768;
/** Each step of a bulk action carries the spellings, which are many times as long. */
const MAX_SPELT_LENGTH = 1_000;

/** @throws RaftError `ERR_INVALID_OPTION`, `ERR_LIMIT_EXCEEDED` */
export function parseFilter(kind: WorkKind, filter: TaskFilter & TimerFilter): WorkFilter {
  NAMES[kind].check(filter);
  const { queue, class: className, key, state, origin, method, asOf } = filter;
  const { error, errorInAnyCase, exactError, errorGroup } = filter;
  const [from, to] = (["from", "to"] as const).map((name) =>
    filter[name] === undefined ? undefined : parseTime(`filter.${name}`, filter[name]),
  );
  if (from !== undefined && to !== undefined && to < from)
    throw invalidOption("filter.to", "a time that is not before `from`", filter.to);
  return {
    kind,
    ...(kind === "task" && queue !== undefined && { class: classIn(checkQueue(queue, "filter.queue")) }),
    ...(kind === "timer" && className !== undefined && { class: checkClass("filter.class", className) }),
    ...(key !== undefined && { key: checkName("filter.key", key, MAX_KEY_BYTES) }),
    ...(state !== undefined && { state }),
    ...(origin !== undefined && { origin: parseOrigin(origin) }),
    ...(error !== undefined && { error }),
    ...(errorInAnyCase !== undefined && { errorSpellings: spellingsOf(errorInAnyCase.trim()) }),
    ...(exactError !== undefined && { exactError: countedText(exactError) }),
    ...(from !== undefined && { from }),
    ...(to !== undefined && { to }),
    ...(method !== undefined && { method }),
    ...(errorGroup !== undefined && { errorGroup: errorGroupOf(errorGroup) }),
    ...(asOf !== undefined && { asOf }),
  };
}

/**
 * Like {@link parseFilter}, but it also refuses a filter that is empty or has a condition that is `undefined`, and that of a
 * retry if it would run scheduled work early without saying so.
 */
export function parseBulkFilter(action: TaskAction, kind: WorkKind, filter: TaskFilter & TimerFilter): WorkFilter {
  const parsed = parseFilter(kind, filter);
  for (const [path, part] of Object.entries({ filter, "filter.origin": filter.origin ?? {} })) {
    const [name] = Object.entries(part).find(([, value]) => value === undefined) ?? [];
    if (name !== undefined) throw invalidOption(`${path}.${name}`, "a value (to match any, leave it out)", undefined);
  }
  if (Object.keys(parsed).every((name) => name === "kind" || name === "asOf"))
    throw invalidOption("filter", 'at least one condition, such as { state: "failed" }', filter);
  if (action === "retry" && !RETRY_CONDITIONS.some((name) => name in parsed)) {
    const expected = `a state, such as "failed" or "retrying" ("scheduled" and "waiting" run ${kind}s before they are due)`;
    throw invalidOption("filter", expected, filter);
  }
  return parsed;
}

function parseOrigin(origin: NonNullable<WorkConditions["origin"]>): NonNullable<WorkFilter["origin"]> {
  ORIGIN.check(origin);
  const className = checkClass("filter.origin.class", origin.class);
  if (origin.id === undefined || (className === SINGLETON && origin.id === "")) return { class: className };
  return { class: className, id: checkName("filter.origin.id", origin.id, MAX_ID_BYTES) };
}

/** The class may be one that this process lacks, since work outlives the code that has created it. */
function checkClass(path: string, name: unknown): string {
  if (name === SINGLETON) return name;
  if (typeof name !== "string" || !CLASS_NAME.test(name)) throw invalidOption(path, "the name of a class", name);
  return checkName(path, name, MAX_NAME_BYTES);
}

function isErrorPart(part: unknown, maxLength: number): boolean {
  return typeof part === "string" && part.trim() !== "" && part.length <= maxLength && isWellFormed(part);
}
