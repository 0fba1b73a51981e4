import { once } from "node:events";
import { connect } from "node:http2";
import { CODES } from "../../../src/services/etcd/errors.ts";
import { toJson } from "../../../src/services/etcd/gateway/json-out.ts";
import { type Fields, METHODS, type MethodName, type RequestOf } from "../../../src/services/etcd/proto/messages.ts";
import { encode } from "../../../src/services/etcd/proto/protobuf.ts";
import type { Reply } from "./client.ts";

/** The first response of a call in its JSON form, or the status that the call has ended with. */
export interface Outcome {
  readonly response?: Reply;
  readonly error?: string;
}

/** A method as "Service/Method". */
export type Rpc<Name extends MethodName = MethodName> = `${string}/${Name}`;

const PACKAGES: Readonly<Record<string, string>> = { Lock: "v3lockpb", Election: "v3electionpb" };

const nameOf = (rpc: Rpc) => rpc.slice(rpc.indexOf("/") + 1) as MethodName;
const failure = (code: number, message: string): Outcome => ({
  error: `${Object.entries(CODES).find(([, number]) => number === code)?.[0]}: ${message}`,
});

/** Makes one call by gRPC, on a connection of its own. */
export async function byGrpc<Name extends MethodName>(
  host: string,
  rpc: Rpc<Name>,
  request: Fields<RequestOf<Name>>,
  token?: string,
): Promise<Outcome> {
  const [requestType, responseType] = METHODS[nameOf(rpc)];
  const session = connect(host);
  try {
    const stream = session.request({
      ":method": "POST",
      ":path": `/${PACKAGES[rpc.split("/")[0] ?? ""] ?? "etcdserverpb"}.${rpc}`,
      "content-type": "application/grpc",
      ...(token === undefined ? {} : { token }),
    });
    let status: Reply = {};
    stream.on("response", (headers) => (status = headers)).on("trailers", (trailers) => (status = trailers));
    const message = encode(requestType, request);
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(message.length, 1);
    stream.end(Buffer.concat([prefix, message]));
    let bytes = Buffer.alloc(0);
    for await (const chunk of stream) {
      bytes = Buffer.concat([bytes, chunk]);
      const end = bytes.length < 5 ? Number.POSITIVE_INFINITY : 5 + bytes.readUInt32BE(1);
      if (bytes.length >= end) return { response: JSON.parse(toJson(responseType, bytes.subarray(5, end))) };
    }
    if (status["grpc-status"] === undefined) await once(stream, "trailers");
    return failure(Number(status["grpc-status"]), decodeURIComponent(status["grpc-message"]));
  } finally {
    session.destroy();
  }
}

/** Makes one call by the JSON gateway. @param path without "/v3/". */
export async function byJson(host: string, path: string, rpc: Rpc, request: object, token?: string): Promise<Outcome> {
  const [requestType] = METHODS[nameOf(rpc)];
  const response = await fetch(`${host}/v3/${path}`, {
    method: "POST",
    body: toJson(requestType, encode(requestType, request)),
    headers: token === undefined ? {} : { authorization: token },
  });
  let text = "";
  for await (const chunk of response.body ?? []) {
    text += Buffer.from(chunk).toString();
    if (text.includes("\n")) break;
  }
  const json = JSON.parse(text.split("\n")[0] ?? "");
  if (json.error === undefined) return { response: json.result ?? json };
  return failure(json.code ?? json.error.grpc_code ?? json.error.code, json.message ?? json.error.message);
}
