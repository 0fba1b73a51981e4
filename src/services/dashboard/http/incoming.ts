import type { RequestHead } from "./access.ts";
import { HttpError } from "./errors.ts";
import { parseParams } from "./params.ts";

const MAX_BODY_BYTES = 1 << 20;

/** A request of any framework. */
export interface Incoming extends RequestHead {
  readonly base: string;
  /** The path below `base`, with a leading slash. */
  readonly path: string;
  readonly query: string;
  readForm(): Promise<URLSearchParams>;
}

export type Respond = (incoming: Incoming, user: unknown) => Promise<Response>;

/** Splits a path with its query. A proxy may have stripped `base`, or its first segments. */
export function locate(url: string, base: string): Pick<Incoming, "base" | "path" | "query"> {
  const [path = ""] = url.split("?", 1);
  let prefix = base;
  while (prefix !== "" && !`${path}/`.startsWith(`${prefix}/`)) prefix = prefix.replace(/^.[^/]*/, "");
  return { base, path: `/${path.slice(prefix.length + 1)}`, query: url.slice(path.length) };
}

export function fromFetch(request: Request, base: string): Incoming {
  const { pathname, search, host } = new URL(request.url);
  return {
    ...locate(pathname + search, base),
    method: request.method,
    header: (name) => request.headers.get(name) ?? (name === "host" ? host : undefined),
    async readForm() {
      if (request.bodyUsed) throw new HttpError(500, "The app has read the form already. Let it read request.clone().");
      return readForm(request.body ?? []);
    },
  };
}

type Chunk = Uint8Array | string;

export async function readForm(body: AsyncIterable<Chunk> | Iterable<Chunk>): Promise<URLSearchParams> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += Buffer.byteLength(chunk);
    if (bytes > MAX_BODY_BYTES) throw new HttpError(413, "The form has more than 1 MiB. Use a script for such values.");
    chunks.push(Buffer.from(chunk));
  }
  return parseParams(Buffer.concat(chunks).toString());
}
