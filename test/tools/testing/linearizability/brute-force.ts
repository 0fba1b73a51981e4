import { isDeepStrictEqual } from "node:util";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import type { Operation } from "../../../../src/tools/testing/history.ts";
import type { KeyValueInput } from "../../../../src/tools/testing/linearizability/key-value.ts";

type Call = Operation<KeyValueInput, unknown>;
type Entry = { readonly value: unknown; readonly version: number; readonly expiresAt?: number } | undefined;
type SetOutput = { readonly ok: boolean };

/**
 * A slow but simple checker. It tries every order that the operations' times allow on a real map, with and without each
 * operation of unknown outcome. The keys share their deleted versions with others that the history does not show, so it
 * lists the versions that each may have. The map's time stands still: a key with a deadline expires by being deleted.
 */
export function isLinearizable(history: readonly Call[]): boolean {
  return search(
    history.filter(({ outcome }) => outcome !== "failed"),
    [],
    {},
  );
}

/** Runs an operation on the map. @returns its result. @throws Error if the map refuses a command. */
export function perform(map: KeyValueMap, input: KeyValueInput): unknown {
  return input.op === "entry" ? map.query(input) : map.apply(input, { index: 1, time: 0 });
}

/** The versions that a key may have; while it is absent, those that it had last. */
type Versions = readonly number[];
const ALL: Versions = Array.from({ length: 24 }, (_, at) => at + 1);

function search(left: readonly Call[], done: readonly KeyValueInput[], versions: Record<string, Versions>): boolean {
  if (left.every(({ outcome }) => outcome === "unknown")) return true;
  const hasDeadline = (key: string) => (resultOf(done, { op: "entry", key }) as Entry)?.expiresAt !== undefined;
  const mayExpire = done.some((input) => "ttlMs" in input) ? Object.keys(versions).filter(hasDeadline) : [];
  if (mayExpire.some((key) => search(left, [...done, { op: "delete", key }], versions))) return true;
  return left.some((operation) => {
    const mustWait = left.some(({ outcome, return: end = 0 }) => outcome === "ok" && end < operation.call);
    if (mustWait) return false;
    const { key } = operation.input;
    const input = withoutCondition(operation);
    const result = resultOf(done, input);
    if (operation.outcome === "ok" && !fits(operation, result)) return false;
    const [before, after] = [done, [...done, input]].map((all) => resultOf(all, { op: "entry", key }) as Entry);
    const possible = versionsAfter(operation, versions[key] ?? [0], before, after);
    const others = left.filter((other) => other !== operation);
    return possible.length > 0 && search(others, [...done, input], { ...versions, [key]: possible });
  });
}

/** What a `set` has done to the values. One of unknown outcome that has failed is like one that is left out. */
function withoutCondition({ input, output, outcome }: Call): KeyValueInput {
  if (input.op !== "set") return input;
  const { key, value, ttlMs } = input;
  return outcome === "unknown" || (output as SetOutput).ok
    ? { op: "put", key, value, ...(ttlMs && { ttlMs }) }
    : { op: "get", key };
}

function versionsAfter({ input, output, outcome }: Call, versions: Versions, before: Entry, after: Entry): Versions {
  const isWritten = after !== undefined && after.version !== before?.version;
  const isAllowed = (version: number) =>
    input.op !== "set" || isWritten === (input.version === undefined || input.version === (before ? version : 0));
  const next = (version: number) => (before ? [version + 1] : ALL.filter((first) => first > version));
  const hasVersion = outcome === "ok" && (input.op === "set" || input.op === "entry");
  const said = hasVersion ? (output as Entry)?.version : undefined;
  const possible = versions.filter(isAllowed).flatMap((version) => (isWritten ? next(version) : version));
  return [...new Set(possible)].filter((version) => said === undefined || said === (after ? version : 0));
}

function resultOf(done: readonly KeyValueInput[], last: KeyValueInput): unknown {
  const map = new KeyValueMap();
  let result: unknown;
  for (const input of [...done, last]) {
    try {
      result = perform(map, input);
    } catch (error) {
      result = error;
    }
  }
  return result;
}

function fits({ input, output }: Call, result: unknown): boolean {
  if (result instanceof Error) return false;
  if (input.op === "get") return isDeepStrictEqual(output ?? undefined, result);
  if (input.op === "entry") {
    const [said, is] = [output, result] as Entry[];
    return isDeepStrictEqual(said?.value, is?.value) && [undefined, is?.expiresAt].includes(said?.expiresAt);
  }
  if (input.op === "increment" || input.op === "expire") return output === result;
  if (input.op !== "cas") return true;
  const [said, is] = [output, result] as { swapped: boolean; value?: unknown }[];
  if (said?.swapped !== is?.swapped) return false;
  return said?.swapped === true || !("value" in (said ?? {})) || isDeepStrictEqual(said?.value ?? undefined, is?.value);
}
