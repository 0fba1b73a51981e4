import { valueAt } from "../../../object/plain/value-at.ts";
import { HttpError } from "../../http/errors.ts";
import type { Fields } from "../app.ts";
import { type Condition, conditionOf } from "./conditions.ts";

export const MAX_CONDITIONS = 10;

/** What a user asks of a class's objects. */
export interface ListQuery {
  /** How the ids begin. */
  readonly prefix: string | undefined;
  readonly conditions: readonly Condition[];
  /** The path to total. */
  readonly sum: string | undefined;
  /** The path to group by. */
  readonly by: string | undefined;
  /** All paths that it reads, each once. */
  readonly paths: readonly string[];
}

/** The rows of the form that are filled in: the parameters `field0`, `test0`, `value0` and so on. */
export function rowsIn(params: URLSearchParams): { field: string; test: string; value: string }[] {
  const rows = [...params.keys()].flatMap((name) => /^(?:field|value)(\d+)$/.exec(name)?.[1] ?? []);
  return [...new Set(rows)]
    .map((at) => ({
      field: params.get(`field${at}`)?.trim() ?? "",
      test: params.get(`test${at}`) ?? "is",
      value: params.get(`value${at}`) ?? "",
    }))
    .filter(({ field, value }) => field !== "" || value.trim() !== "");
}

/** @param scope conditions beside those of the form. @throws HttpError if a condition is incomplete. */
export function queryIn(params: URLSearchParams, scope: readonly Condition[]): ListQuery {
  const conditions = rowsIn(params).map(({ field, test, value }) => {
    if (field === "")
      throw new HttpError(400, `The value ${JSON.stringify(value)} needs a field. Fill one in, or remove it.`);
    return conditionOf(field, test, value);
  });
  if (conditions.length > MAX_CONDITIONS)
    throw new HttpError(400, `A filter takes ${MAX_CONDITIONS} conditions, and this one has ${conditions.length}.`);
  conditions.push(...scope);
  const [sum, by] = ["sum", "by"].map((name) => params.get(name)?.trim() || undefined);
  const paths = [...conditions.map(({ path }) => path), sum, by].filter((path) => path !== undefined);
  return { prefix: params.get("prefix") ?? undefined, conditions, sum, by, paths: [...new Set(paths)] };
}

export function matches({ conditions }: ListQuery, fields: Fields): boolean {
  return conditions.every(({ path, passes }) => passes(valueAt(fields, path)));
}
