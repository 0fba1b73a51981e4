import type * as Grpc from "@grpc/grpc-js";
import { RaftError } from "../../../base/errors/errors.ts";
import { wallNow } from "../../../timers.ts";
import { CODES, type Code, EtcdError } from "../../etcd/errors.ts";
import {
  type Fields,
  METHODS,
  type Message,
  type MethodName,
  type RequestOf,
  type ResponseOf,
} from "../../etcd/proto/messages.ts";
import { decode, encode } from "../../etcd/proto/protobuf.ts";
import type { EtcdSettings } from "../settings.ts";
import { BULK_OPTIONS, type Channel, channelTo, hasBulkWindow } from "./channel-options.ts";
import { FIRST_TIMEOUT_MS, is, isDenied, isRefusal, REQUEST_TIMEOUT_MS, type Watcher } from "./etcd.ts";
import type { MemberLinks } from "./failover.ts";

/** The timeout for defragmenting one member, in milliseconds. */
const DEFRAGMENT_MS = 300_000;

const SERVICES: Partial<Record<MethodName, string>> = {
  Range: "KV",
  Put: "KV",
  DeleteRange: "KV",
  Txn: "KV",
  Compact: "KV",
  LeaseGrant: "Lease",
  LeaseRevoke: "Lease",
  Status: "Maintenance",
  Alarm: "Maintenance",
  Defragment: "Maintenance",
  Authenticate: "Auth",
};

const NAMES = new Map<number, Code>(Object.entries(CODES).map(([name, code]) => [code, name as Code]));

/** The methods that a host cannot work without. A refusal of one is reported as the stall cause. */
const ESSENTIAL: readonly MethodName[] = ["Range", "Txn"];

const NO_SPACE_ADVICE =
  "If that lasts, run etcdctl compact, defrag and alarm disarm, or raise its --quota-backend-bytes and etcd.quotaBytes";

/** The members of an etcd cluster, over gRPC. */
export class Members implements MemberLinks {
  /** Called whenever the reason why requests fail changes; with undefined when they succeed again. */
  onStall: (error: RaftError | undefined) => void = () => {};
  readonly #grpc: typeof Grpc;
  readonly #settings: EtcdSettings;
  readonly #channels: ReadonlyMap<string, Channel>;
  /** The gRPC clients, by address and by whether they are for bulk reads. */
  readonly #clients = new Map<string, Grpc.Client>();
  #isClosed = false;
  /** The last failure. A refusal is cleared by a success of the same method, any other failure by any success. */
  #stallCause: { readonly text: string; readonly refused: MethodName | undefined } | undefined;
  #token: Promise<string | undefined> | undefined;

  /** @throws RaftError `ERR_INVALID_OPTION` if the package for gRPC is not installed, or the credentials are invalid. */
  static async connect(settings: EtcdSettings): Promise<Members> {
    let grpc: typeof Grpc;
    try {
      grpc = await import("@grpc/grpc-js");
    } catch (cause) {
      const message = "the package @grpc/grpc-js is required to connect to etcd: npm install @grpc/grpc-js";
      throw new RaftError("ERR_INVALID_OPTION", message, { cause });
    }
    try {
      return new Members("default" in grpc ? (grpc.default as typeof Grpc) : grpc, settings);
    } catch (cause) {
      const message = `etcd.credentials: ${cause instanceof Error ? cause.message : String(cause)}`;
      throw new RaftError("ERR_INVALID_OPTION", message, { cause });
    }
  }

  private constructor(grpc: typeof Grpc, settings: EtcdSettings) {
    this.#grpc = grpc;
    this.#settings = settings;
    this.#channels = new Map(settings.addresses.map((address) => [address, channelTo(grpc, address, settings)]));
  }

  get count(): number {
    return this.#settings.addresses.length;
  }

  async call<Name extends MethodName>(
    member: number,
    name: Name,
    request: Fields<RequestOf<Name>>,
    timeoutMs: number,
    isBulk = false,
  ): Promise<Message<ResponseOf<Name>>> {
    const address = this.#addressOf(member);
    try {
      const response = await this.#withToken(address, timeoutMs, (token) =>
        this.#unary(address, name, request, token, timeoutMs, isBulk),
      );
      this.#succeeded(name);
      return response;
    } catch (error) {
      const failure = asEtcdError(error);
      // Most refusals are outcomes that the caller expects, and a first attempt has a short timeout.
      const isExpected = isRefusal(error)
        ? name !== "Txn" && !(isDenied(error) && ESSENTIAL.includes(name))
        : failure.code === "DEADLINE_EXCEEDED" && timeoutMs <= FIRST_TIMEOUT_MS;
      if (!isExpected) this.#failed(address, name, failure);
      throw error;
    }
  }

  probe(member: number, timeoutMs: number): Promise<void> {
    return this.#probe(this.#addressOf(member), timeoutMs);
  }

  /**
   * The id of the cluster that answers at this address. It uses no token, since one is valid in only one cluster.
   * @throws EtcdError
   */
  async clusterAt(address: string): Promise<bigint | undefined> {
    const { auth, prefix } = this.#settings;
    const read = this.#unary(address, "Range", { key: prefix, count_only: true }, undefined, REQUEST_TIMEOUT_MS);
    const { header } = await read.catch((error: unknown) => {
      if (auth === undefined || !isDenied(error)) throw error;
      return this.#logIn(address, auth);
    });
    return header?.cluster_id;
  }

  async defragment(member: number): Promise<void> {
    const address = this.#addressOf(member);
    await this.#withToken(address, DEFRAGMENT_MS, (token) =>
      this.#unary(address, "Defragment", {}, token, DEFRAGMENT_MS),
    );
  }

  watch(member: number, request: Fields<"WatchCreateRequest">, watcher: Watcher): () => void {
    const address = this.#addressOf(member);
    const token = this.#authenticated(address);
    let end = () => {};
    let isOver = false;
    const finish = (error: unknown) => {
      if (isOver) return;
      isOver = true;
      end();
      const failure = asEtcdError(error);
      if (mayBeOutdated(failure)) this.#forget(token);
      this.#failed(address, "Watch", failure);
      watcher.onEnd(failure);
    };
    const take = (response: Message<"WatchResponse">) => {
      // etcd refuses a watch in a response, and 3.4 says "permission denied" for a token that has expired.
      if (response.canceled && response.compact_revision === 0) {
        this.#forget(token);
        finish(new EtcdError("PERMISSION_DENIED", `the watch was refused: ${response.cancel_reason}`));
      } else if (!isOver) {
        this.#succeeded("Watch");
        watcher.onResponse(response);
      }
    };
    token.then((value) => {
      if (isOver || this.#isClosed) return;
      const [serialize, deserialize] = codec("Watch");
      const metadata = this.#metadata(value);
      // Without this, a member that has lost its leader keeps the watch open and silent.
      metadata.set("hasleader", "true");
      const path = "/etcdserverpb.Watch/Watch";
      const stream = this.#client(address).makeBidiStreamRequest(path, serialize, deserialize, metadata);
      end = () => stream.cancel();
      stream.on("data", take);
      stream.on("error", finish);
      stream.on("end", () => finish(new EtcdError("UNAVAILABLE", "the watch has ended")));
      stream.write({ create_request: request });
    }, finish);
    return () => {
      isOver = true;
      end();
    };
  }

  close(): void {
    this.#isClosed = true;
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  #addressOf(member: number): string {
    return this.#settings.addresses[member] as string;
  }

  async #probe(address: string, timeoutMs: number): Promise<void> {
    try {
      await this.#unary(address, "Range", { key: "none", count_only: true }, undefined, timeoutMs);
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
  }

  #failed(address: string, name: MethodName, cause: EtcdError): void {
    const advice = is(cause, "noSpace") ? `. ${NO_SPACE_ADVICE}` : "";
    const text = `etcd at ${address}: ${cause.message}${advice}`;
    if (this.#stallCause?.text === text) return;
    this.#stallCause = { text, refused: cause.code === "PERMISSION_DENIED" || isRefusal(cause) ? name : undefined };
    this.onStall(new RaftError(is(cause, "noSpace") ? "ERR_STORAGE_FULL" : "ERR_TIMEOUT", text, { cause }));
  }

  #succeeded(name: MethodName): void {
    if (this.#stallCause === undefined || (this.#stallCause.refused ?? name) !== name) return;
    this.#stallCause = undefined;
    this.onStall(undefined);
  }

  /** Sends a request, and retries once with a new token if etcd may have refused the old one, which changes nothing. */
  async #withToken<Response>(
    address: string,
    timeoutMs: number,
    request: (token: string | undefined) => Promise<Response>,
  ): Promise<Response> {
    const token = this.#authenticated(address);
    const value = await token;
    try {
      return await request(value);
    } catch (error) {
      const hasHung = asEtcdError(error).code === "DEADLINE_EXCEEDED" && timeoutMs >= REQUEST_TIMEOUT_MS;
      if (value !== undefined && hasHung) this.#suspect(token, address);
      if (this.#settings.auth === undefined || !mayBeOutdated(error)) throw error;
      this.#forget(token);
      return request(await this.#authenticated(address));
    }
  }

  /**
   * Drops the token of a request that hung for the full timeout, if the member answers without it. A simple token names
   * a Raft index, and etcd waits for that index before it checks the token. A restore resets the index, so old tokens
   * hang instead of being refused (etcd issue 11377). A silent or slow member leaves the token in use: all requests
   * would wait for a login.
   */
  #suspect(token: Promise<string | undefined>, address: string): void {
    if (this.#token !== token) return;
    this.#probe(address, REQUEST_TIMEOUT_MS).then(
      () => this.#forget(token),
      () => {},
    );
  }

  #forget(token: Promise<string | undefined>): void {
    if (this.#token === token) this.#token = undefined;
  }

  #client(address: string, wantsBulk = false): Grpc.Client {
    const isBulk = wantsBulk && hasBulkWindow(this.#grpc);
    const key = `${address} ${isBulk}`;
    const known = this.#clients.get(key);
    if (known !== undefined) return known;
    if (this.#isClosed) throw new EtcdError("UNAVAILABLE", "the connection was closed");
    const { credentials, options } = this.#channels.get(address) as Channel;
    const client = new this.#grpc.Client(address, credentials, isBulk ? { ...options, ...BULK_OPTIONS } : options);
    this.#clients.set(key, client);
    return client;
  }

  /** The user's token; undefined if no user is configured, or auth is disabled. */
  #authenticated(address: string): Promise<string | undefined> {
    const { auth } = this.#settings;
    if (auth === undefined) return Promise.resolve(undefined);
    if (this.#token === undefined) {
      const login = this.#logIn(address, auth).then(
        ({ token }) => token,
        (error: unknown) => {
          if (is(error, "authNotEnabled")) return undefined;
          this.#forget(login);
          throw error;
        },
      );
      this.#token = login;
    }
    return this.#token;
  }

  #logIn(address: string, auth: NonNullable<EtcdSettings["auth"]>): Promise<Message<"AuthenticateResponse">> {
    const request = { name: auth.username, password: auth.password };
    return this.#unary(address, "Authenticate", request, undefined, REQUEST_TIMEOUT_MS);
  }

  #metadata(token: string | undefined): Grpc.Metadata {
    const metadata = new this.#grpc.Metadata();
    if (token !== undefined) metadata.set("token", token);
    return metadata;
  }

  #unary<Name extends MethodName>(
    address: string,
    name: Name,
    request: Fields<RequestOf<Name>>,
    token: string | undefined,
    timeoutMs: number,
    isBulk = false,
  ): Promise<Message<ResponseOf<Name>>> {
    // LeaseKeepAlive is the only streaming request. Each call opens a new stream.
    if (name === "LeaseKeepAlive")
      return this.#keepAlive(address, request, token, timeoutMs) as Promise<Message<ResponseOf<Name>>>;
    const [serialize, deserialize] = codec(name);
    const path = `/etcdserverpb.${SERVICES[name]}/${name}`;
    return new Promise((resolve, reject) => {
      const options = { deadline: wallNow() + timeoutMs };
      this.#client(address, isBulk).makeUnaryRequest(
        path,
        serialize,
        deserialize,
        request,
        this.#metadata(token),
        options,
        (error, response) => {
          if (error === null && response !== undefined) resolve(response);
          else reject(asEtcdError(error));
        },
      );
    });
  }

  #keepAlive(
    address: string,
    request: Fields<"LeaseKeepAliveRequest">,
    token: string | undefined,
    timeoutMs: number,
  ): Promise<Message<"LeaseKeepAliveResponse">> {
    const [serialize, deserialize] = codec("LeaseKeepAlive");
    return new Promise((resolve, reject) => {
      const path = "/etcdserverpb.Lease/LeaseKeepAlive";
      const options = { deadline: wallNow() + timeoutMs };
      const stream = this.#client(address).makeBidiStreamRequest(
        path,
        serialize,
        deserialize,
        this.#metadata(token),
        options,
      );
      stream.on("data", (response) => {
        resolve(response);
        // etcd's gRPC proxy cancels a stream as soon as it is half-closed, so that must follow the response.
        stream.end();
      });
      stream.on("error", (error) => reject(asEtcdError(error)));
      stream.on("end", () => reject(new EtcdError("UNAVAILABLE", "the lease was not kept alive")));
      stream.write(request);
    });
  }
}

function codec<Name extends MethodName>(
  name: Name,
): [(request: Fields<RequestOf<Name>>) => Buffer, (bytes: Buffer) => Message<ResponseOf<Name>>] {
  const [request, response] = METHODS[name];
  const serialize = (message: Fields<RequestOf<Name>>) => encode(request, message);
  const deserialize = (bytes: Buffer) => decode(response, bytes) as Message<ResponseOf<Name>>;
  return [serialize, deserialize];
}

/**
 * Whether a new token may help: the old one has expired, users have changed, or auth was enabled since it was
 * requested.
 */
function mayBeOutdated(error: unknown): boolean {
  return (
    error instanceof EtcdError &&
    /invalid auth token|revision of auth store is old|user name is empty/.test(error.message)
  );
}

function asEtcdError(error: unknown): EtcdError {
  if (error instanceof EtcdError) return error;
  const { code, details, message }: Partial<Grpc.ServiceError> = Object(error);
  return new EtcdError(NAMES.get(code ?? -1) ?? "INTERNAL", details || message || String(error));
}
