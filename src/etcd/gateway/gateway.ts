import type { Tokens } from "../auth/tokens.ts";
import { CODES, type Code, EtcdError, errorOf } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { METHODS, type MethodName } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import { ETCD_VERSION } from "../services/cluster.ts";
import { unimplemented } from "../services/left-out.ts";
import type { Services } from "../services/services.ts";
import { type Call, Client, type Method, whole } from "../transport/call.ts";
import type { Exchange } from "../transport/exchange.ts";
import type { Pause } from "../transport/pause.ts";
import { fromJson, toJson } from "./json.ts";

/*
 * The JSON gateway: etcd's API by plain HTTP, at the port of gRPC. The message of a request is posted as JSON. A stream answers with a line
 * for each of its messages.
 */

const PATHS: Readonly<Record<string, string>> = {
  "/v3/kv/range": "KV/Range",
  "/v3/kv/put": "KV/Put",
  "/v3/kv/deleterange": "KV/DeleteRange",
  "/v3/kv/txn": "KV/Txn",
  "/v3/kv/compaction": "KV/Compact",
  "/v3/watch": "Watch/Watch",
  "/v3/lease/grant": "Lease/LeaseGrant",
  "/v3/lease/revoke": "Lease/LeaseRevoke",
  "/v3/kv/lease/revoke": "Lease/LeaseRevoke",
  "/v3/lease/keepalive": "Lease/LeaseKeepAlive",
  "/v3/lease/timetolive": "Lease/LeaseTimeToLive",
  "/v3/kv/lease/timetolive": "Lease/LeaseTimeToLive",
  "/v3/lease/leases": "Lease/LeaseLeases",
  "/v3/kv/lease/leases": "Lease/LeaseLeases",
  "/v3/cluster/member/list": "Cluster/MemberList",
  "/v3/cluster/member/add": "Cluster/MemberAdd",
  "/v3/cluster/member/remove": "Cluster/MemberRemove",
  "/v3/cluster/member/update": "Cluster/MemberUpdate",
  "/v3/cluster/member/promote": "Cluster/MemberPromote",
  "/v3/maintenance/alarm": "Maintenance/Alarm",
  "/v3/maintenance/status": "Maintenance/Status",
  "/v3/maintenance/defragment": "Maintenance/Defragment",
  "/v3/maintenance/hash": "Maintenance/HashKV",
  "/v3/maintenance/snapshot": "Maintenance/Snapshot",
  "/v3/maintenance/transfer-leadership": "Maintenance/MoveLeader",
  "/v3/maintenance/downgrade": "Maintenance/Downgrade",
  "/v3/lock/lock": "Lock/Lock",
  "/v3/lock/unlock": "Lock/Unlock",
  "/v3/election/campaign": "Election/Campaign",
  "/v3/election/proclaim": "Election/Proclaim",
  "/v3/election/leader": "Election/Leader",
  "/v3/election/observe": "Election/Observe",
  "/v3/election/resign": "Election/Resign",
  "/v3/auth/enable": "Auth/AuthEnable",
  "/v3/auth/disable": "Auth/AuthDisable",
  "/v3/auth/status": "Auth/AuthStatus",
  "/v3/auth/authenticate": "Auth/Authenticate",
  "/v3/auth/user/add": "Auth/UserAdd",
  "/v3/auth/user/get": "Auth/UserGet",
  "/v3/auth/user/list": "Auth/UserList",
  "/v3/auth/user/delete": "Auth/UserDelete",
  "/v3/auth/user/changepw": "Auth/UserChangePassword",
  "/v3/auth/user/grant": "Auth/UserGrantRole",
  "/v3/auth/user/revoke": "Auth/UserRevokeRole",
  "/v3/auth/role/add": "Auth/RoleAdd",
  "/v3/auth/role/get": "Auth/RoleGet",
  "/v3/auth/role/list": "Auth/RoleList",
  "/v3/auth/role/delete": "Auth/RoleDelete",
  "/v3/auth/role/grant": "Auth/RoleGrantPermission",
  "/v3/auth/role/revoke": "Auth/RoleRevokePermission",
};

/** The status codes of HTTP for those of gRPC. */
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

/** Answers a request by HTTP. */
export type Gateway = (exchange: Exchange) => Promise<void>;

/** Serves a member's methods as JSON, and the pages that tools look at. */
export function gateway(member: Member, tokens: Tokens, { unary, streams }: Services): Gateway {
  return async (exchange) => {
    await member.pause.over();
    const answer = (status: number, body: object) => {
      exchange.respond(status, { "content-type": "application/json" });
      exchange.end(JSON.stringify(body));
    };
    try {
      const [path = "", query = ""] = exchange.url.split("?");
      const page = await pageOf(member, path, query);
      if (page !== undefined) {
        const { status = 200, type = "application/json", text } = page;
        await member.pause.over();
        exchange.respond(status, { "content-type": type });
        exchange.end(text);
        return;
      }
      const method = PATHS[path];
      if (method === undefined) throw new EtcdError("NOT_FOUND", `there is no ${path}`);
      if (!unary.has(method) && !streams.has(method)) throw unimplemented(method);
      if (exchange.method !== "POST") {
        answer(405, { error: "Method Not Allowed", message: `POST a message to ${path}`, code: CODES.UNIMPLEMENTED });
        return;
      }
      const name = method.slice(method.indexOf("/") + 1) as MethodName;
      const [requestType, responseType] = METHODS[name];
      const message = encode(requestType, fromJson(requestType, parse(await exchange.read())));
      const json = (bytes: Uint8Array) => toJson(responseType, decode(responseType, bytes));
      const stream = streams.get(method);
      if (stream !== undefined) answerStream(stream, message, exchange, json, member.pause);
      else {
        const client = new Client();
        exchange.whenClosed(() => client.leave());
        const response = await unary.get(method)?.(message, tokens.userOf(metadataOf(exchange)), client);
        await member.pause.over();
        answer(200, json(await whole(response ?? message)));
      }
    } catch (error) {
      await member.pause.over();
      const { code, message } = errorOf(error);
      answer(STATUSES[code], { error: message, message, code: CODES[code] });
    }
  };
}

/** The headers as gRPC has them. The gateway takes all that begin with `Grpc-Metadata-`. */
function metadataOf({ headers }: Exchange): Exchange["headers"] {
  const given = Object.entries(headers).filter(([name]) => name.startsWith(METADATA));
  return { ...headers, ...Object.fromEntries(given.map(([name, value]) => [name.slice(METADATA.length), value])) };
}

const METADATA = "grpc-metadata-";

interface Page {
  readonly status?: number;
  readonly type?: string;
  readonly text: string;
}

const CLUSTER_VERSION = ETCD_VERSION.replace(/\d+$/, "0");

/** The pages beside the API, which tools read with GET. */
async function pageOf(member: Member, path: string, query: string): Promise<Page | undefined> {
  switch (path) {
    case "/version":
      return { text: JSON.stringify({ etcdserver: ETCD_VERSION, etcdcluster: CLUSTER_VERSION }) };
    case "/health": {
      const excluded = new URLSearchParams(query).getAll("exclude");
      const hasAlarm = member.alarms.get("NONE").some(({ alarm }) => !excluded.includes(alarm));
      const isHealthy = !hasAlarm && (await member.hasLeader());
      return { status: isHealthy ? 200 : 503, text: JSON.stringify({ health: String(isHealthy) }) };
    }
    case "/metrics": {
      const metrics = {
        [`etcd_server_version{server_version="${ETCD_VERSION}"}`]: 1,
        [`etcd_cluster_version{cluster_version="${CLUSTER_VERSION}"}`]: 1,
        process_resident_memory_bytes: process.memoryUsage.rss(),
        etcd_server_has_leader: Number(await member.hasLeader()),
        etcd_debugging_mvcc_watcher_total: member.feed.size,
      };
      const lines = Object.entries(metrics).map(([name, value]) => `${name} ${value}\n`);
      return { type: "text/plain", text: lines.join("") };
    }
    default:
      return undefined;
  }
}

/** A string in JSON, or a whole number of so many digits that a number of JavaScript may not be exact. */
const TEXT_OR_LONG_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\d.])-?\d{16,}(?![\d.eE])/g;

function parse(text: string): unknown {
  try {
    return JSON.parse(
      text === "" ? "{}" : text.replace(TEXT_OR_LONG_NUMBER, (found) => (found[0] === '"' ? found : `"${found}"`)),
    );
  } catch (error) {
    throw new EtcdError("INVALID_ARGUMENT", (error as Error).message);
  }
}

/** Gives a stream its one request, and writes its messages until it or the client ends. */
function answerStream(
  method: Method,
  message: Buffer,
  exchange: Exchange,
  json: (bytes: Uint8Array) => object,
  pause: Pause,
): void {
  const write = (line: object): void => {
    if (pause.isOn) pause.defer(() => write(line));
    else exchange.write(`${JSON.stringify(line)}\n`);
  };
  const call: Call = {
    headers: metadataOf(exchange),
    // As in etcd, certificates tell who a client is only by gRPC.
    commonName: "",
    get isCongested() {
      return exchange.isCongested;
    },
    drained: () => exchange.drained(),
    send: (bytes) =>
      write({
        result: json(bytes instanceof Uint8Array ? bytes : Buffer.concat([...(bytes.parts as Iterable<Uint8Array>)])),
      }),
    end(error) {
      if (error !== undefined) write({ error: { grpc_code: CODES[error.code], message: error.message } });
      if (pause.isOn) pause.defer(() => exchange.end());
      else exchange.end();
    },
  };
  exchange.respond(200, { "content-type": "application/json" });
  const { onMessage, onEnd, onClose } = method(call);
  if (onClose !== undefined) exchange.whenClosed(onClose);
  onMessage(message);
  onEnd?.();
}
