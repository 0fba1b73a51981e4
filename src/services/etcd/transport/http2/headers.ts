/* The rules for the headers of a request (RFC 9113, sections 8.2 and 8.3). */

/** The largest header list, in bytes as SETTINGS_MAX_HEADER_LIST_SIZE counts them. It also bounds a compressed block. */
export const MAX_HEADER_LIST_BYTES = 64 << 10;
/** The overhead counted per field. */
const FIELD_BYTES = 32;
/** Decoded headers occupy up to this multiple of their size. */
export const HEAP_FACTOR = 3;

/** The headers of a request. A repeated header keeps its last value. */
export type Headers = Readonly<Record<string, string | undefined>>;

/** A header. It is validated once, however often the client refers to it. */
export interface Field {
  readonly name: string;
  readonly value: string;
  readonly size: number;
  readonly hasValidName: boolean;
  readonly isValid: boolean;
}

/** A decoded header block. */
export interface HeaderList {
  readonly headers: Headers;
  /** In bytes. Above {@link MAX_HEADER_LIST_BYTES}, headers are missing. */
  readonly size: number;
  /** What the block is valid as, if anything. */
  readonly kind: "request" | "trailers" | "malformed";
  readonly contentLength: number | undefined;
}

const NAME = /^(?::(?:method|scheme|path|authority)|[!#-'*+\-.0-9^-z|~]+)$/;
const INVALID_VALUE = /[\0\r\n]|^[ \t]|[ \t]$/;
const CONNECTION_SPECIFIC = new Set(["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"]);

/** @param named the name, or a field that has it. */
export function fieldOf(named: string | Field, value: string): Field {
  const name = typeof named === "string" ? named : named.name;
  const hasValidName =
    typeof named === "string" ? NAME.test(name) && !CONNECTION_SPECIFIC.has(name) : named.hasValidName;
  const isValid = hasValidName && !INVALID_VALUE.test(value) && (name !== "te" || value.toLowerCase() === "trailers");
  return { name, value, size: name.length + value.length + FIELD_BYTES, hasValidName, isValid };
}

/** Collects and classifies the fields of a block. */
export function headerListOf(fields: readonly Field[], size: number): HeaderList {
  const headers: Record<string, string> = Object.create(null);
  let pseudo = 0;
  let regular = 0;
  let isValid = true;
  for (const field of fields) {
    const { name, value } = field;
    if (name[0] === ":") {
      pseudo++;
      isValid &&= regular === 0 && headers[name] === undefined;
    } else {
      regular++;
      if (name === "content-length") isValid &&= /^\d{1,15}$/.test(value) && (headers[name] ?? value) === value;
    }
    isValid &&= field.isValid;
    headers[name] = value;
  }
  const length = headers["content-length"];
  const contentLength = length === undefined ? undefined : Number(length);
  if (isValid && pseudo === 0) return { headers, size, kind: "trailers", contentLength };
  return { headers, size, kind: isValid && isRequest(headers) ? "request" : "malformed", contentLength };
}

/** The syntax of `:authority` is not checked: etcdctl puts a scheme before the host. */
function isRequest({ ":method": method, ":scheme": scheme, ":path": path, ":authority": authority }: Headers): boolean {
  if (method === "CONNECT") return scheme === undefined && path === undefined && Boolean(authority);
  if (!method || !scheme || !path) return false;
  return path[0] === "/" || (path === "*" && method === "OPTIONS");
}
