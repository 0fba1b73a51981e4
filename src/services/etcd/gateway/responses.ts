import { STATUS_CODES } from "node:http";
import { CODES, type Code, type EtcdError } from "../errors.ts";

/** A response that is short enough to be written in one piece. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
}

export const JSON_TYPE = { "content-type": "application/json" } as const;

/** Maps gRPC status codes to HTTP status codes. */
const STATUSES: Readonly<Record<Code, number>> = {
  OK: 200,
  CANCELLED: 408,
  UNKNOWN: 500,
  INVALID_ARGUMENT: 400,
  DEADLINE_EXCEEDED: 504,
  NOT_FOUND: 404,
  PERMISSION_DENIED: 403,
  RESOURCE_EXHAUSTED: 429,
  FAILED_PRECONDITION: 400,
  OUT_OF_RANGE: 400,
  UNIMPLEMENTED: 501,
  INTERNAL: 500,
  UNAVAILABLE: 503,
  DATA_LOSS: 500,
  UNAUTHENTICATED: 401,
};

export function jsonResponse(status: number, body: object): HttpResponse {
  return { status, headers: JSON_TYPE, text: JSON.stringify(body) };
}

/** A plain-text response. It may quote the request, so browsers must not sniff another type. */
export function textResponse(status: number, text: string): HttpResponse {
  return {
    status,
    headers: { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" },
    text,
  };
}

/** The response to a failed request. */
export function errorResponse({ code, message }: EtcdError): HttpResponse {
  return jsonResponse(STATUSES[code], { error: message, message, code: CODES[code] });
}

/** The last line of a failed stream. Its status applies only if it is also the first line. */
export function streamErrorResponse({ code, message }: EtcdError): HttpResponse {
  const status = STATUSES[code];
  const error = { grpc_code: CODES[code], http_code: status, message, http_status: STATUS_CODES[status] };
  return { status, headers: JSON_TYPE, text: `${JSON.stringify({ error })}\n` };
}

/** The response to a request with the wrong HTTP method. */
export function notAllowed(allow: "GET" | "POST", path: string): HttpResponse {
  const body = { error: "Method Not Allowed", message: `use ${allow} for ${path}`, code: CODES.UNIMPLEMENTED };
  return { ...jsonResponse(405, body), headers: { ...JSON_TYPE, allow } };
}

const MAX_QUOTED = 100;

/** Quotes at most 100 characters of a client's input, for an error message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > MAX_QUOTED ? `${text.slice(0, MAX_QUOTED)}...` : text);
}
