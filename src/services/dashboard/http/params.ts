import { HttpError } from "./errors.ts";

/** The parameters of a link. Those that are undefined or empty are left out. */
export type Query = Readonly<Record<string, string | number | undefined>>;

/** A page, and its parameters. The overview's name is "". */
export type Target = readonly [page: string, query?: Query];

/** The hidden field in which a form carries parameters. They are encoded, since browsers change line breaks in fields. */
export const CARRIED = "with";

export function queryOf(query: Query): string {
  const params = new URLSearchParams();
  for (const [name, value = ""] of Object.entries(query)) if (value !== "") params.set(name, String(value));
  return params.toString();
}

/** Escapes only the syntax of a query. Escaping all would triple the size of non-ASCII text. */
export function encodeCarried(query: Query): string {
  const pairs = Object.entries(query).map((pair) =>
    pair.map((part = "") => String(part).replace(/[%&+=]/g, encodeURIComponent)).join("="),
  );
  return Buffer.from(pairs.join("&")).toString("base64url");
}

/** Parses a query or a form. A field that is filled in overrides a carried one, and an empty field is absent. */
export function parseParams(source: string | Record<string, string>): URLSearchParams {
  const fields = new URLSearchParams(source);
  const carried = new URLSearchParams(Buffer.from(fields.get(CARRIED) ?? "", "base64url").toString());
  return new URLSearchParams([
    ...new Map([...carried, ...fields].filter(([name, value]) => name !== CARRIED && value)),
  ]);
}

export function pick<Name extends string>(params: URLSearchParams, names: readonly Name[]): { [Key in Name]?: string } {
  return Object.fromEntries([...params].filter(([name]) => names.includes(name as Name))) as { [Key in Name]?: string };
}

export function required(params: URLSearchParams, name: string): string {
  const value = params.get(name);
  if (value === null) throw new HttpError(400, `The parameter "${name}" is missing.`);
  return value;
}
