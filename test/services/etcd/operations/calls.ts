import { connect, type SecureClientSessionOptions } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { loadSync, type ServiceDefinition } from "@grpc/proto-loader";
import { PROTO, type Reply } from "../client.ts";

const DEFINITIONS = loadSync(PROTO, { keepCase: true, longs: String, defaults: true });
/** How long a server has for what it must do eventually. It only catches hangs. */
const PATIENCE_MS = 60_000;
/** The length of the prefix of a gRPC message: a compression flag and the size. */
const PREFIX_BYTES = 5;

export interface Answer {
  /** "ok", "closed" if the connection was refused or ended, "no answer" after the timeout, or the server's error. */
  readonly outcome: string;
  /** The response, if the outcome is "ok". */
  readonly reply?: Reply;
}

export interface CallOptions {
  readonly tls?: SecureClientSessionOptions | undefined;
  readonly timeoutMs?: number;
}

/**
 * Makes one gRPC call on a new connection, so that no earlier handshake or reconnection delay affects it.
 * @param name the service and the method, such as "KV/Put".
 */
export function call(url: string, name: string, request: object, options: CallOptions = {}): Promise<Answer> {
  const [service, methodName = ""] = name.split("/");
  const method = (DEFINITIONS[`etcdserverpb.${service}`] as ServiceDefinition)[methodName];
  if (method === undefined) throw new Error(`there is no method ${name}`);
  const message = method.requestSerialize(request);
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);

  return new Promise((resolve) => {
    const session = connect(url, options.tls);
    const finish = (answer: Answer) => {
      clearTimeout(timer);
      session.destroy();
      resolve(answer);
    };
    const timer = setTimeout(finish, options.timeoutMs ?? PATIENCE_MS, { outcome: "no answer" });
    const onClose = () => finish({ outcome: "closed" });
    const chunks: Buffer[] = [];
    let status: Record<string, unknown> = {};
    const onHeaders = (headers: Record<string, unknown>) => {
      status = headers;
    };
    const onEnd = () => {
      if (status["grpc-status"] === undefined) return onClose();
      if (status["grpc-status"] !== "0") return finish({ outcome: decodeURIComponent(`${status["grpc-message"]}`) });
      finish({ outcome: "ok", reply: method.responseDeserialize(Buffer.concat(chunks).subarray(PREFIX_BYTES)) });
    };
    session.on("error", onClose).on("close", onClose);
    session
      .request({ ":method": "POST", ":path": method.path, "content-type": "application/grpc", te: "trailers" })
      .on("response", onHeaders)
      .on("trailers", onHeaders)
      .on("data", (chunk: Buffer) => chunks.push(chunk))
      .on("end", onEnd)
      .on("error", onClose)
      .end(Buffer.concat([prefix, message]));
  });
}

/** Observes until the result is the wanted one. @returns the last result, which differs only after a hang. */
export async function eventually<Seen>(wanted: Seen, observe: () => Promise<Seen>): Promise<Seen> {
  const deadline = performance.now() + PATIENCE_MS;
  for (; ; await sleep(200)) {
    const seen = await observe();
    if (isDeepStrictEqual(seen, wanted) || performance.now() > deadline) return seen;
  }
}

/**
 * Repeats a call until it succeeds, as a client does during an election.
 * @param done an error which means that an earlier attempt has succeeded.
 * @returns the response. @throws Error with the last outcome after a hang.
 */
export async function retry(url: string, name: string, request: object, done?: string): Promise<Reply> {
  let answer: Answer | undefined;
  const hasSucceeded = await eventually(true, async () => {
    answer = await call(url, name, request, { timeoutMs: 10_000 });
    return answer.outcome === "ok" || answer.outcome === done;
  });
  if (!hasSucceeded) throw new Error(`${name} at ${url} keeps failing: ${answer?.outcome}`);
  return answer?.reply;
}
