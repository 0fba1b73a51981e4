import { createHash, randomUUID } from "node:crypto";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { HttpError } from "../../http/errors.ts";
import type { App } from "../app.ts";
import type { Search, Summary } from "./summary.ts";

// A link carries an unfinished summary, so that any process can continue it. One that is too large stays in this process.

/** Proxies refuse a request line or a header of more than 4 kB. */
const MAX_LENGTH = 2_500;
const MAX_KEPT = 16;
const kept = new WeakMap<App, Map<string, string>>();

type Carried = Omit<Summary, "groups"> & {
  readonly query: string;
  readonly groups: [group: string, count: number, digits: string, scale: number][];
};

function hashOf({ info, query: { prefix, conditions, sum, by } }: Search): string {
  const parts = [info.name, prefix, sum, by, conditions.map(({ path, test, text }) => [path, test, text])];
  return createHash("sha256").update(JSON.stringify(parts)).digest("base64url").slice(0, 12);
}

export function encodeSummary(app: App, search: Search, summary: Summary): string {
  const groups: Carried["groups"] = [...summary.groups].map(([name, { count, sum }]) => [
    name,
    count,
    `${sum[0]}`,
    sum[1],
  ]);
  const carried: Carried = { ...summary, groups, query: hashOf(search) };
  const text = deflateRawSync(JSON.stringify(carried)).toString("base64url");
  if (text.length <= MAX_LENGTH) return text;
  const name = randomUUID();
  kept.set(app, new Map([...(kept.get(app) ?? []), [name, text] as const].slice(-MAX_KEPT)));
  return name;
}

/** @throws HttpError unless the text is that of a summary of this search. */
export function decodeSummary(app: App, search: Search, text: string): Summary {
  try {
    const bytes = Buffer.from(kept.get(app)?.get(text) ?? text, "base64url");
    const { query, groups, ...rest }: Carried = JSON.parse(
      inflateRawSync(bytes, { maxOutputLength: 1 << 25 }).toString(),
    );
    const isScale = (scale: number) => Number.isInteger(scale) && scale >= 0 && scale < 2_000;
    if (query === hashOf(search) && groups.every(([, , , scale]) => isScale(scale))) {
      const totals = groups.map(
        ([name, count, digits, scale]) => [name, { count, sum: [BigInt(digits), scale] }] as const,
      );
      return { ...rest, groups: new Map(totals) };
    }
  } catch {
    // It is refused below.
  }
  throw new HttpError(400, "This link to a count is incomplete, or has expired. Filter again.");
}
