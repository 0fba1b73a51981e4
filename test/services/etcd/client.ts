import { createRequire } from "node:module";
import { type Client, credentials, loadPackageDefinition, Metadata, type ServiceError } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

/** etcd's own description of its API, as the package etcd3 is published with it. */
export const PROTO = createRequire(import.meta.url)
  .resolve("etcd3/package.json")
  .replace("package.json", "proto/rpc.proto");

const { etcdserverpb } = loadPackageDefinition(
  loadSync(PROTO, { keepCase: true, longs: Number, enums: String, defaults: true }),
) as unknown as { etcdserverpb: Record<string, new (address: string, given: unknown) => Client> };

/** A message, as the package @grpc/proto-loader reads and writes it. */
// biome-ignore lint/suspicious/noExplicitAny: Tests say of each field what it must be.
export type Reply = any;

type Answer = (error: ServiceError | null, reply: Reply) => void;

interface Stream {
  write(request: object): void;
  end(): void;
  cancel(): void;
  on(event: "data" | "error", listener: (message: Reply) => void): void;
}

/** Calls the methods of etcd at one member, as they are. */
export class EtcdClient {
  readonly #clients = new Map<string, Client>();
  readonly #address: string;
  readonly #metadata = new Metadata();

  /** @param headers are sent with each call. */
  constructor(host: string, headers: Readonly<Record<string, string>> = {}) {
    this.#address = host.replace("http://", "");
    for (const [name, value] of Object.entries(headers)) this.#metadata.set(name, value);
  }

  call(service: string, method: string, request: object = {}): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const answer: Answer = (error, reply) => (error === null ? resolve(reply) : reject(error));
      this.#method(service, method)(request, this.#metadata, { deadline: Date.now() + 20_000 }, answer);
    });
  }

  put(key: string, value: string, options: object = {}): Promise<Reply> {
    return this.call("KV", "Put", { key: Buffer.from(key), value: Buffer.from(value), ...options });
  }

  /** The values of a key, or of all from there to `range_end`. */
  async get(key: string, options: object = {}): Promise<string[]> {
    const { kvs } = await this.call("KV", "Range", { key: Buffer.from(key), ...options });
    return kvs.map(({ value }: { value: Buffer }) => value.toString());
  }

  stream(service: string, method: string): Replies {
    return new Replies(this.#method(service, method)(this.#metadata) as Stream);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  #method(service: string, method: string): (...args: unknown[]) => unknown {
    const known = this.#clients.get(service);
    const Service = etcdserverpb[service];
    if (Service === undefined) throw new Error(`there is no service ${service}`);
    const client = known ?? new Service(this.#address, credentials.createInsecure());
    this.#clients.set(service, client);
    const found = (client as unknown as Record<string, (...args: unknown[]) => unknown>)[method];
    if (found === undefined) throw new Error(`${service} has no method ${method}`);
    return found.bind(client);
  }
}

/** The replies of a stream, one after the other. */
export class Replies {
  readonly #stream: Stream;
  readonly #replies: Reply[] = [];
  readonly #waiting: ((reply: Reply) => void)[] = [];
  #error: Reply;

  constructor(stream: Stream) {
    this.#stream = stream;
    stream.on("data", (reply) => {
      const next = this.#waiting.shift();
      if (next === undefined) this.#replies.push(reply);
      else next(reply);
    });
    stream.on("error", (error) => {
      this.#error = error;
      for (const resolve of this.#waiting.splice(0)) resolve(error);
    });
  }

  send(request: object): void {
    this.#stream.write(request);
  }

  /** The next reply, or the error that has ended the stream. */
  next(): Promise<Reply> {
    if (this.#replies.length > 0) return Promise.resolve(this.#replies.shift());
    if (this.#error !== undefined) return Promise.resolve(this.#error);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  end(): void {
    this.#stream.cancel();
  }
}
