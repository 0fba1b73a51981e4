import { RaftError } from "../../../base/errors/errors.ts";
import { isObject } from "../../../base/is-object.ts";
import type { KeyValueWrite } from "../../../cluster/kv/map/key-value-types.ts";
import { inspectShort } from "../inspect-short.ts";
import { stepPossible, withDeadline, withExpiresAt } from "./expiring-key.ts";
import {
  ABSENT,
  afterDelete,
  afterWrite,
  type KeyState,
  versionsKey,
  withoutVersion,
  withVersion,
} from "./key-state.ts";
import { MissingOperation } from "./missing-operation.ts";
import { type Model, type ModelOperation, type NarrowModel, type OrUnknown, UNKNOWN } from "./model.ts";
import { Prefix } from "./prefix.ts";
import { valueKey } from "./value-key.ts";

/** An operation on one key: a command of the key-value map, or an `entry`, which reads value and version. */
export type KeyValueInput = KeyValueWrite | { readonly op: "entry"; readonly key: string };

/**
 * The output of an operation on a key:
 * - `get`: the value; null or undefined if the key is absent.
 * - `entry`: an object with `value` and `version`, and optionally `expiresAt`, which is null for a key without a
 *   deadline. Null or undefined if the key is absent.
 * - `cas`: an object with the boolean `swapped`. If that is false, it may also have the `value` that was found instead.
 * - `set`: an object with the boolean `ok`, and optionally the key's `version` afterwards.
 * - `increment`: the sum.
 * - `expire`: whether it took effect.
 * - `put`, `append`, `delete`: the model ignores the output.
 */
export type KeyValueOutput = unknown;

type Operation = ModelOperation<KeyValueInput, KeyValueOutput>;

/**
 * The model of flotilla's built-in key-value map. Each key is a partition. Null means an absent key, as in JSON, so no
 * value is null.
 *
 * As in the map, an `append` to an absent key creates it, and an `append` to anything but a string fails. A `set` whose
 * version differs from the key's changes nothing. Each write raises the version by 1. A new entry may begin at any
 * version above those that its key has had.
 *
 * A key with a deadline may expire at any moment, and then stays absent. The model does not check when that happens,
 * since a history does not show the cluster's clock. It checks that `expiresAt` changes only if a write replaces it.
 */
export const keyValueModel: Model<KeyState, KeyValueInput, KeyValueOutput> = {
  name: "key-value",
  init: () => ABSENT,
  step(state, input, output) {
    const cap = Number.POSITIVE_INFINITY;
    return stepPossible(state, (cell) => stepCell(cell, input, output, cap), cellKey, cap);
  },
  partition: ({ key }) => key,
  stateKey: cellKey,
  describe: describeKeyValue,
  narrow: narrowKeyValue,
};

/** A model of this file, or one derived from it, whose keys begin with a value. Null stands for none. */
export function beginningWith<State, Input, Output>(model: Model<State, Input, Output>, value: unknown): typeof model {
  // Only a built-in model is checked on several threads.
  if (value === null || value === undefined) return model;
  const init = () => ({ value, version: 1 }) as State;
  return { ...model, init, narrow: (operations) => ({ ...(model.narrow?.(operations) ?? model), init }) };
}

function cellKey(cell: KeyState): string {
  const { value, deadline, or } = cell;
  const key = `${versionsKey(cell)} ${foldedKey(value)}`;
  return deadline === undefined && or === undefined ? key : JSON.stringify([key, deadline, or?.map(cellKey)]);
}

function foldedKey(value: unknown): string {
  if (value instanceof Prefix) return `prefix ${value.key}`;
  return value instanceof Unseen ? `unseen ${value.isText}` : valueKey(value);
}

/** Whether the value of a key equals a value in the history. An {@link Unseen} value never does. */
function isSame(one: unknown, other: unknown): boolean {
  if (one instanceof Unseen) return false;
  if (one instanceof Prefix) return one.standsFor(other);
  return one === other || valueKey(one ?? null) === valueKey(other ?? null);
}

/** What a `cas` found instead of the expected value: null for an absent key, undefined if its output does not say. */
function seenInstead(output: object): unknown {
  return "value" in output ? (output.value ?? null) : undefined;
}

function isSwapped(output: unknown): boolean {
  if (isObject(output) && "swapped" in output && typeof output.swapped === "boolean") return output.swapped;
  throw unexpected("cas", "{ swapped: true }", output);
}

/** The output of a `set`. Its version is undefined if the history does not have it. */
function seenSet(output: unknown): { readonly ok: boolean; readonly version: number | undefined } {
  if (isObject(output) && "ok" in output && typeof output.ok === "boolean") {
    const { ok, version } = output as { readonly ok: boolean; readonly version?: unknown };
    if (version === undefined || isVersion(version)) return { ok, version };
  }
  throw unexpected("set", "{ ok: true, version: 1 }", output);
}

function seenEntry(output: unknown): KeyState & { readonly expiresAt?: number | null | undefined } {
  if (output === null || output === undefined) return ABSENT;
  if (isObject(output) && "value" in output && "version" in output && isVersion(output.version)) {
    const { expiresAt } = output as { readonly expiresAt?: number | null };
    if (Number.isFinite(expiresAt ?? 0)) return { value: output.value ?? null, version: output.version, expiresAt };
  }
  throw unexpected("entry", '{ value: "v", version: 1 }', output);
}

function unexpected(op: string, example: string, output: unknown): RaftError {
  const message = `${op}: expected an output such as ${example}, got ${inspectShort(output)}`;
  return new RaftError("ERR_INVALID_HISTORY", message);
}

function isVersion(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function written(value: unknown): unknown {
  if (value !== null && value !== undefined) return value;
  throw new RaftError("ERR_INVALID_HISTORY", "expected a value to write, got null, which stands for an absent key");
}

/** The deadline that an operation gives its key, if it sets one at all. */
function deadlineAfter(input: KeyValueInput): KeyState["deadline"] {
  const { ttlMs } = input as { readonly ttlMs?: unknown };
  if (ttlMs === (input.op === "expire" ? null : undefined)) return undefined;
  if (typeof ttlMs === "number" && ttlMs > 0) return "unread";
  throw invalidField(input.op, "ttlMs", "milliseconds above 0", ttlMs);
}

function amountOf({ op, by }: KeyValueInput & { op: "increment" }): number {
  if (Number.isSafeInteger(by)) return by;
  throw invalidField(op, "by", "a safe integer", by);
}

function invalidField(op: string, field: string, expected: string, value: unknown): RaftError {
  return new RaftError("ERR_INVALID_HISTORY", `${op}: ${field}: expected ${expected}, got ${inspectShort(value)}`);
}

/**
 * The state of a key after an operation; undefined if the operation cannot have had this output.
 * @param cap the highest version that is distinguished: it also stands for all higher ones.
 */
function stepCell(
  cell: KeyState,
  input: KeyValueInput,
  output: OrUnknown<KeyValueOutput>,
  cap: number,
): KeyState | undefined {
  const { value, deadline } = cell;
  const asked = deadlineAfter(input);
  const keepsDeadline = value !== null && (input.op === "append" || input.op === "increment");
  const put = (next: unknown) => withDeadline(afterWrite(cell, next, cap), keepsDeadline ? deadline : asked);
  switch (input.op) {
    case "get":
      return output === UNKNOWN || isSame(value, output) ? cell : undefined;
    case "entry": {
      if (output === UNKNOWN) return cell;
      const seen = seenEntry(output);
      const fitting = isSame(value, seen.value) ? withVersion(cell, seen.version) : undefined;
      return fitting && withExpiresAt(fitting, seen.expiresAt);
    }
    case "put":
      return put(written(input.value));
    case "set":
      return stepSet(cell, input, output, cap);
    case "append":
      if (value === null) return put(input.value);
      if (typeof value === "string") return put(value + input.value);
      if (value instanceof Prefix) return put(value.followedBy(String(input.value)) ?? UNSEEN_TEXT);
      if (value instanceof Unseen && value.isText) return put(value);
      return output === UNKNOWN ? cell : undefined;
    case "increment": {
      const by = amountOf(input);
      if (output !== UNKNOWN && typeof output !== "number") throw unexpected("increment", "1", output);
      const sum = Number.isSafeInteger(value ?? 0) ? Number(value) + by : Number.NaN;
      if (!Number.isSafeInteger(sum)) return output === UNKNOWN ? cell : undefined;
      return output === UNKNOWN || output === sum ? put(sum) : undefined;
    }
    case "expire":
      return stepExpire(cell, input, output, cap);
    case "delete":
      return afterDelete(cell, cap);
    case "cas": {
      const swaps = isSame(value, input.expected);
      const next = swaps ? put(written(input.value)) : cell;
      if (output === UNKNOWN) return next;
      if (swaps !== isSwapped(output)) return undefined;
      const instead = seenInstead(output as object);
      return swaps || instead === undefined || isSame(value, instead) ? next : undefined;
    }
    default:
      throw new MissingOperation("key-value", input);
  }
}

/** {@link stepCell} for a `set`. One of unknown outcome writes if it can, since the search also tries to omit it. */
function stepSet(
  cell: KeyState,
  input: KeyValueInput & { op: "set" },
  output: OrUnknown<KeyValueOutput>,
  cap: number,
): KeyState | undefined {
  const { value, version } = input;
  const fitting = version === undefined ? cell : withVersion(cell, version);
  const applied = fitting && withDeadline(afterWrite(fitting, written(value), cap), deadlineAfter(input));
  if (output === UNKNOWN) return applied ?? cell;
  const seen = seenSet(output);
  const next = seen.ok ? applied : version === undefined ? undefined : withoutVersion(cell, version, cap);
  return next === undefined || seen.version === undefined ? next : withVersion(next, seen.version);
}

/** {@link stepSet} for an `expire`. */
function stepExpire(
  cell: KeyState,
  input: KeyValueInput & { op: "expire" },
  output: OrUnknown<KeyValueOutput>,
  cap: number,
): KeyState | undefined {
  const { version } = input;
  const fitting = cell.value === null ? undefined : version === undefined ? cell : withVersion(cell, version);
  const applied = fitting && withDeadline(fitting, deadlineAfter(input));
  if (output === UNKNOWN) return applied ?? cell;
  if (typeof output !== "boolean") throw unexpected("expire", "true", output);
  if (output) return applied;
  if (cell.value === null) return cell;
  return version === undefined ? undefined : withoutVersion(cell, version, cap);
}

/**
 * Stands for all strings, or for all other values, that the history does not mention and that no `append` can turn into
 * one that it does.
 */
class Unseen {
  readonly isText: boolean;
  constructor(isText: boolean) {
    this.isText = isText;
  }
}

const UNSEEN_TEXT = new Unseen(true);
const UNSEEN_OTHER = new Unseen(false);

/**
 * Merges states that the operations of a partition cannot distinguish, so that the search has fewer to try.
 *
 * A string only grows at its end, or is replaced. So if a key's value is not a prefix of any string that the history
 * reads or expects, the exact value does not matter: the same operations will succeed and fail. All such values form
 * one state. Of the many orders in which appends of unknown outcome may have run, the search then tries only those that
 * can explain what was read. Every other string is a {@link Prefix}, since the search keeps each state that it reaches.
 * An `increment` can turn a number into any other, so beside one, all numbers stay distinct.
 *
 * A version only grows, also across a deletion. So all versions above the highest that the history reads or expects
 * are equivalent. If the history mentions no version, all versions are.
 */
function narrowKeyValue(operations: readonly Operation[]): NarrowModel<KeyValueInput, KeyValueOutput> {
  const { texts, others, highestVersion, hasIncrements, needsUnseen } = survey(operations);
  const cap = highestVersion + 1;
  const empty = Prefix.empty(texts);
  // A text with which the next one begins contains nothing that the next one lacks.
  const longest = texts.filter((text, at) => texts[at + 1]?.slice(0, text.length) !== text);

  const fold = (value: unknown): unknown => {
    if (value === null || value === undefined || value instanceof Unseen || value instanceof Prefix) return value;
    if (typeof value === "string") return empty.followedBy(value) ?? UNSEEN_TEXT;
    return (hasIncrements && typeof value === "number") || others.has(valueKey(value)) ? value : UNSEEN_OTHER;
  };
  const stepFolded = (cell: KeyState, input: KeyValueInput, output: OrUnknown<KeyValueOutput>) => {
    const next = stepCell(cell, input, output, cap);
    if (next === undefined) return undefined;
    const value = fold(next.value);
    // A write that may never have taken effect, and whose value no operation needs, is not worth trying.
    if (output === UNKNOWN && value instanceof Unseen && !needsUnseen) return undefined;
    return value === next.value ? next : { ...next, value };
  };
  return {
    ...keyValueModel,
    step: (state, input, output) =>
      stepPossible(state as KeyState, (cell) => stepFolded(cell, input, output), cellKey, cap),
    stateKey: (state) => cellKey(state as KeyState),
    effectKey(input) {
      const { op } = input;
      if (op === "get" || op === "entry") return undefined;
      if (op === "delete") return op;
      const kind = `${op} ${deadlineAfter(input)}`;
      if (op === "increment") return `${kind} ${amountOf(input)}`;
      if (op === "expire") return `${kind} ${input.version}`;
      if (op === "append") {
        if (longest.some((text) => text.includes(input.value))) return `${kind} ${valueKey(input.value)}`;
        return needsUnseen ? `${kind} unseen` : undefined;
      }
      const value = fold(input.value);
      if (value instanceof Unseen && !needsUnseen) return undefined;
      const after = `${deadlineAfter(input)} ${foldedKey(value)}`;
      if (op === "cas") return `cas ${valueKey(input.expected ?? null)} ${after}`;
      return op === "set" && input.version !== undefined ? `set ${input.version} ${after}` : `put ${after}`;
    },
  };
}

interface Survey {
  /** All strings that are read or expected, sorted by UTF-16 unit. */
  readonly texts: readonly string[];
  /** The `valueKey` of all other values that are read or expected. */
  readonly others: ReadonlySet<string>;
  /** The highest version that is read, reported or expected; 0 if there is none. */
  readonly highestVersion: number;
  readonly hasIncrements: boolean;
  /** Whether an unseen value may be needed to explain an output that no absent key and no known string explains. */
  readonly needsUnseen: boolean;
}

function survey(operations: readonly Operation[]): Survey {
  const texts = new Set<string>();
  const others = new Set<string>();
  let hasSilentCas = false;
  let hasAppends = false;
  let hasIncrements = false;
  let hasExpiry = false;
  let writesNonStrings = false;
  let hasVersions = false;
  let highestVersion = 0;
  const see = (value: unknown) => {
    if (typeof value === "string") texts.add(value);
    else if (value !== null && value !== undefined) others.add(valueKey(value));
  };
  const seeVersion = (op: string, version: number | undefined) => {
    if (version === undefined) return;
    if (!isVersion(version)) throw invalidField(op, "version", "a whole number, 0 for an absent key", version);
    hasVersions = true;
    highestVersion = Math.max(highestVersion, version);
  };
  for (const { input, output } of operations) {
    switch (input.op) {
      case "get":
        if (output !== UNKNOWN) see(output);
        break;
      case "entry":
        if (output === UNKNOWN) break;
        see(seenEntry(output).value);
        seeVersion(input.op, seenEntry(output).version);
        break;
      case "cas": {
        see(input.expected);
        if (output === UNKNOWN || isSwapped(output)) break;
        const instead = seenInstead(output as object);
        see(instead);
        hasSilentCas ||= instead === undefined;
        break;
      }
      case "set":
        seeVersion(input.op, input.version);
        if (output !== UNKNOWN) seeVersion(input.op, seenSet(output).version);
        break;
      case "expire":
        seeVersion(input.op, input.version);
        break;
      case "append":
        hasAppends = true;
        break;
      case "increment":
        hasIncrements = true;
        break;
      default:
    }
    hasExpiry ||= input.op === "expire" || deadlineAfter(input) !== undefined;
    const writes = input.op === "put" || input.op === "set" || input.op === "cas";
    if (writes && typeof input.value !== "string") writesNonStrings = true;
  }
  // An unseen write may explain a version, a `cas` that failed without saying what it found, and an `append` that
  // succeeded, since that needs a string and not, say, a number. Its expiry may explain an absent key.
  const needsUnseen = hasVersions || hasSilentCas || hasExpiry || (hasAppends && writesNonStrings);
  return { texts: [...texts].sort(), others, highestVersion, hasIncrements, needsUnseen };
}

function describeKeyValue(input: KeyValueInput, output: OrUnknown<KeyValueOutput>): string {
  const text = describeOperation(input, output);
  return "ttlMs" in input && typeof input.ttlMs === "number" ? `${text} (ttlMs ${input.ttlMs})` : text;
}

function describeOperation(input: KeyValueInput, output: OrUnknown<KeyValueOutput>): string {
  const { op, key } = input;
  const show = (value: unknown) => (value === null || value === undefined ? "absent" : inspectShort(value));
  switch (op) {
    case "get":
      return `get ${key}${output === UNKNOWN ? "" : ` → ${show(output)}`}`;
    case "entry": {
      if (output === UNKNOWN) return `get ${key}`;
      const { value, version, expiresAt } = seenEntry(output);
      const text = `get ${key} → ${show(value)}, version ${version}`;
      return expiresAt === undefined ? text : `${text}, expiresAt ${expiresAt}`;
    }
    case "put":
    case "append":
      return `${op} ${key} ${show(input.value)}`;
    case "increment":
      return `increment ${key} by ${input.by}${output === UNKNOWN ? "" : ` → ${show(output)}`}`;
    case "expire": {
      const at = input.version === undefined ? "" : ` at version ${input.version}`;
      const text = `expire ${key}${input.ttlMs === null ? " never" : ""}${at}`;
      return output === UNKNOWN ? text : `${text} → ${output ? "done" : "not done"}`;
    }
    case "set": {
      const at = input.version === undefined ? "" : ` at version ${input.version}`;
      const text = `set ${key} ${show(input.value)}${at}`;
      if (output === UNKNOWN) return text;
      const { ok, version } = seenSet(output);
      return `${text} → ${ok ? "done" : "not done"}${version === undefined ? "" : `, version ${version}`}`;
    }
    case "cas": {
      const text = `cas ${key} ${show(input.expected)} to ${show(input.value)}`;
      if (output === UNKNOWN) return text;
      if (isSwapped(output)) return `${text} → done`;
      const instead = seenInstead(output as object);
      return `${text} → not done${instead === undefined ? "" : `, found ${show(instead)}`}`;
    }
    default:
      return `${op} ${key}`;
  }
}
