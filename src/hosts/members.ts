import type * as Grpc from "@grpc/grpc-js";
import { CODES, type Code, EtcdError } from "../etcd/errors.ts";
import {
  type Fields,
  METHODS,
  type Message,
  type MethodName,
  type RequestOf,
  type ResponseOf,
} from "../etcd/proto/messages.ts";
import { decode, encode } from "../etcd/proto/protobuf.ts";
import { RaftError } from "../raft/errors.ts";
import { wallNow } from "../timers.ts";
import type { Etcd, Watcher } from "./etcd.ts";
import type { EtcdSettings } from "./settings.ts";

/** How long a member may take to answer. Then nobody knows whether it has carried out the request. */
const ANSWER_MS = 5_000;

const OPTIONS: Grpc.ClientOptions = {
  // A connection that carries nothing any more breaks after 15 seconds. etcd refuses more than one ping in 5 seconds.
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 5_000,
  // A watch brings many puts in one message.
  "grpc.max_receive_message_length": -1,
  "grpc.max_send_message_length": -1,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 2_000,
  "grpc.enable_retries": 0,
};

const SERVICES: Partial<Record<MethodName, string>> = {
  Range: "KV",
  Txn: "KV",
  Compact: "KV",
  LeaseGrant: "Lease",
  LeaseRevoke: "Lease",
  Status: "Maintenance",
  Authenticate: "Auth",
};

const NAMES = new Map<number, Code>(Object.entries(CODES).map(([name, code]) => [code, name as Code]));

/** The members of an etcd cluster. Requests go to one of them, until that fails. */
export class Members implements Etcd {
  readonly #grpc: typeof Grpc;
  readonly #settings: EtcdSettings;
  readonly #credentials: Grpc.ChannelCredentials;
  /** By their addresses. */
  readonly #clients = new Map<string, Grpc.Client>();
  #at: number;
  #token: Promise<string | undefined> | undefined;

  /** @throws RaftError `ERR_INVALID_OPTION` if the package for gRPC is not installed, or the credentials are invalid. */
  static async connect(settings: EtcdSettings): Promise<Members> {
    let grpc: typeof Grpc;
    try {
      grpc = await import("@grpc/grpc-js");
    } catch (cause) {
      const message = "the package @grpc/grpc-js is missing, which speaks with etcd: npm install @grpc/grpc-js";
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
    const { rootCertificate = null, privateKey = null, certChain = null } = settings.credentials ?? {};
    const asBuffer = (pem: Uint8Array | null) => pem && Buffer.from(pem);
    this.#credentials =
      settings.credentials === undefined
        ? grpc.credentials.createInsecure()
        : grpc.credentials.createSsl(asBuffer(rootCertificate), asBuffer(privateKey), asBuffer(certChain));
    // Not every host begins with the same member.
    this.#at = Math.floor(Math.random() * settings.addresses.length);
  }

  async call<Name extends MethodName>(
    name: Name,
    request: Fields<RequestOf<Name>>,
  ): Promise<Message<ResponseOf<Name>>> {
    const token = await this.#authenticated();
    try {
      return await this.#unary(name, request, token);
    } catch (error) {
      if (!isOutdated(error)) throw error;
      this.#token = undefined;
      return this.#unary(name, request, await this.#authenticated());
    }
  }

  watch(request: Fields<"WatchCreateRequest">, watcher: Watcher): () => void {
    let end = () => {};
    let isOver = false;
    const finish = (error: unknown) => {
      if (isOver) return;
      isOver = true;
      if (isOutdated(error)) this.#token = undefined;
      watcher.onEnd(asEtcdError(error));
    };
    this.#authenticated().then((token) => {
      if (isOver) return;
      const [serialize, deserialize] = codec("Watch");
      const metadata = this.#metadata(token);
      // Without this, a member that has lost its leader keeps the watch open and silent.
      metadata.set("hasleader", "true");
      const stream = this.#client.makeBidiStreamRequest("/etcdserverpb.Watch/Watch", serialize, deserialize, metadata);
      end = () => stream.cancel();
      stream.on("data", (response) => isOver || watcher.onResponse(response));
      stream.on("error", finish);
      stream.on("end", () => finish(new EtcdError("UNAVAILABLE", "the watch has ended")));
      stream.write({ create_request: request });
    }, finish);
    return () => {
      isOver = true;
      end();
    };
  }

  moveOn(): void {
    this.#at = (this.#at + 1) % this.#settings.addresses.length;
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  get #client(): Grpc.Client {
    const address = this.#settings.addresses[this.#at] ?? "";
    const known = this.#clients.get(address);
    if (known !== undefined) return known;
    const client = new this.#grpc.Client(address, this.#credentials, OPTIONS);
    this.#clients.set(address, client);
    return client;
  }

  /** The token of the user; undefined if there is none, or etcd asks for none. */
  #authenticated(): Promise<string | undefined> {
    const { auth } = this.#settings;
    if (auth === undefined) return Promise.resolve(undefined);
    if (this.#token === undefined) {
      const { username: name, password } = auth;
      const asked = this.#unary("Authenticate", { name, password }, undefined).then(
        ({ token }) => token,
        (error: unknown) => {
          if (error instanceof EtcdError && error.code === "FAILED_PRECONDITION") return undefined;
          if (this.#token === asked) this.#token = undefined;
          throw error;
        },
      );
      this.#token = asked;
    }
    return this.#token;
  }

  #metadata(token: string | undefined): Grpc.Metadata {
    const metadata = new this.#grpc.Metadata();
    if (token !== undefined) metadata.set("token", token);
    return metadata;
  }

  #unary<Name extends MethodName>(
    name: Name,
    request: Fields<RequestOf<Name>>,
    token: string | undefined,
  ): Promise<Message<ResponseOf<Name>>> {
    // Keeping a lease alive is the one request that is a stream. Each stands for itself here.
    if (name === "LeaseKeepAlive") return this.#keepAlive(request, token) as Promise<Message<ResponseOf<Name>>>;
    const [serialize, deserialize] = codec(name);
    const path = `/etcdserverpb.${SERVICES[name]}/${name}`;
    return new Promise((resolve, reject) => {
      const options = { deadline: wallNow() + ANSWER_MS };
      this.#client.makeUnaryRequest(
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
    request: Fields<"LeaseKeepAliveRequest">,
    token: string | undefined,
  ): Promise<Message<"LeaseKeepAliveResponse">> {
    const [serialize, deserialize] = codec("LeaseKeepAlive");
    return new Promise((resolve, reject) => {
      const path = "/etcdserverpb.Lease/LeaseKeepAlive";
      const options = { deadline: wallNow() + ANSWER_MS };
      const stream = this.#client.makeBidiStreamRequest(path, serialize, deserialize, this.#metadata(token), options);
      stream.on("data", resolve);
      stream.on("error", (error) => reject(asEtcdError(error)));
      stream.on("end", () => reject(new EtcdError("UNAVAILABLE", "the lease was not kept alive")));
      stream.end(request);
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

/** Whether etcd does not accept the token any more. After a change of users it refuses the older ones. */
function isOutdated(error: unknown): boolean {
  return error instanceof EtcdError && /invalid auth token|revision of auth store is old/.test(error.message);
}

function asEtcdError(error: unknown): EtcdError {
  if (error instanceof EtcdError) return error;
  const { code, details, message }: Partial<Grpc.ServiceError> = Object(error);
  return new EtcdError(NAMES.get(code ?? -1) ?? "INTERNAL", details || message || String(error));
}
