import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, TLSSocket } from "node:tls";
import { clearTimeout, setTimeout } from "../../../timers.ts";
import { otherLoopback } from "../addresses.ts";
import type { Limits } from "../limits.ts";
import { unimplemented } from "../services/unimplemented.ts";
import type { BaseExchange } from "./base-exchange.ts";
import { type Account, Budget, TIMEOUT_TICKS } from "./budget.ts";
import type { Method } from "./call.ts";
import type { Exchange } from "./exchange.ts";
import { GrpcCall } from "./grpc.ts";
import { Http1Connection } from "./http1.ts";
import { Http2Connection } from "./http2/connection.ts";
import { Http2Exchange } from "./http2-exchange.ts";
import type { Pause } from "./pause.ts";
import { commonNameOf, type PortTls, policyOf, type TlsPolicy } from "./tls-policy.ts";
import { handshakeFailure, type OnRefusal } from "./tls-refusals.ts";

/** How far a message may exceed the request limit, so that the client receives etcd's "request is too large". */
const MESSAGE_BYTES = 512 << 10;

/** How many times longer a request may be in JSON: base64 adds a third, and field names add some more. */
const JSON_FACTOR = 2;

/** The start of the HTTP/2 preface, which no HTTP/1.1 request shares. */
const HTTP2_START = "PRI ";

/** How long clients have to read GOAWAY when the port closes, in milliseconds. */
const GOAWAY_MS = 200;

/** The idle time after which TCP probes a connection, as in etcd, so that one whose client has vanished ends. */
const KEEPALIVE_MS = 30_000;

/** The errors of binding an address that this machine lacks. */
const ABSENT_ADDRESS: readonly unknown[] = ["EADDRNOTAVAIL", "EAFNOSUPPORT", "EPROTONOSUPPORT"];
/** How many free ports are tried for one that is free at both loopback addresses. */
const MAX_PORT_ATTEMPTS = 10;

/** An accepted connection. */
interface Link {
  /** The TCP socket, beneath any TLS. */
  readonly socket: Socket;
  readonly account: Account;
  http2?: Http2Connection;
}

/** A port for gRPC and plain HTTP. */
export class Port {
  readonly #methods: ReadonlyMap<string, Method>;
  readonly #gateway: (exchange: Exchange) => Promise<void>;
  readonly #limits: Limits;
  readonly #tls: TlsPolicy | undefined;
  readonly #pause: Pause;
  readonly #budget: Budget;
  readonly #onRefusal: OnRefusal;
  /** One for each address. */
  readonly #servers: Server[] = [];
  /** By {@link keyOf}. */
  readonly #links = new Map<string, Link>();
  #isOpen = true;

  /**
   * @param methods the gRPC methods by path, such as "/etcdserverpb.KV/Range".
   * @param gateway serves everything else.
   * @param tls without it, nothing is encrypted.
   * @param pause gRPC calls are suspended while it is on.
   * @param budget shared with other ports. Default: a dedicated one.
   * @param onRefusal called for each client that TLS refuses. Default: nothing is reported.
   */
  constructor(
    methods: ReadonlyMap<string, Method>,
    gateway: (exchange: Exchange) => Promise<void>,
    limits: Limits,
    tls: PortTls | undefined,
    pause: Pause,
    budget = new Budget(limits),
    onRefusal: OnRefusal = () => {},
  ) {
    this.#methods = methods;
    this.#gateway = gateway;
    this.#limits = limits;
    this.#tls = tls === undefined ? undefined : policyOf({ ...tls });
    this.#pause = pause;
    this.#budget = budget;
    this.#onRefusal = onRefusal;
  }

  /**
   * @param hosts the addresses to listen on. "localhost" stands for both loopback addresses, since clients resolve it
   * to either.
   * @param port 0 picks one that is free at the first address.
   * @param reserved the addresses at which other listeners of this server need the same port.
   * @returns the port.
   */
  async listen(hosts: readonly string[], port: number, reserved: readonly string[] = []): Promise<number> {
    for (let attempt = 1; ; attempt++) {
      let number = port;
      const bound: string[] = [];
      for (const host of hosts) {
        const found = await this.#bind(host, number);
        number = found.port;
        bound.push(found.address);
      }
      const other = otherLoopback(hosts, [...bound, ...reserved]);
      if (other === undefined) return number;
      const error = await this.#bind(other, number).then(
        () => undefined,
        (failure: NodeJS.ErrnoException) => (ABSENT_ADDRESS.includes(failure.code) ? undefined : failure),
      );
      if (error === undefined) return number;
      if (port !== 0 || attempt === MAX_PORT_ATTEMPTS) {
        const risk = "Clients that resolve localhost to that address do not reach this server.";
        process.emitWarning(`etcd listens at localhost:${number}, but not at ${other}: ${error.message}. ${risk}`);
        return number;
      }
      for (const server of this.#servers.splice(0)) server.close();
    }
  }

  async #bind(host: string, port: number): Promise<AddressInfo> {
    const server = this.#create();
    this.#servers.push(server);
    await once(server.listen({ host, port }), "listening");
    return server.address() as AddressInfo;
  }

  /** While not open, drops all existing and new connections. The port stays bound. */
  setOpen(isOpen: boolean): void {
    this.#isOpen = isOpen;
    if (!isOpen) for (const { account } of this.#links.values()) account.drop();
  }

  /** Stops listening and closes all connections, with GOAWAY for HTTP/2. */
  async close(): Promise<void> {
    this.#isOpen = false;
    const listening = this.#servers.filter((server) => server.listening);
    const closed = listening.map((server) => new Promise((resolve) => server.close(resolve)));
    for (const { socket, account, http2 } of this.#links.values()) {
      closed.push(new Promise((resolve) => socket.once("close", resolve)));
      if (http2 === undefined) account.drop();
      else http2.goAway();
    }
    const timer = setTimeout(() => this.setOpen(false), GOAWAY_MS);
    await Promise.all(closed);
    clearTimeout(timer);
  }

  #create(): Server {
    const tls = this.#tls;
    const server = tls === undefined ? createServer() : secureServer(tls);
    server.on("connection", (socket: Socket) => this.#accept(socket));
    server.on(tls === undefined ? "connection" : "secureConnection", (socket: Socket) => this.#sniff(socket));
    server.on("tlsClientError", (error: Error, socket: TLSSocket) => {
      const reason = handshakeFailure(error, socket);
      if (reason !== undefined) this.#onRefusal(socket, reason);
    });
    // Accepting fails while the process has no file descriptors left, and works again later.
    return server.on("error", () => {});
  }

  #accept(socket: Socket): void {
    const key = keyOf(socket);
    const isWelcome = this.#isOpen && socket.remotePort !== undefined && !this.#links.has(key);
    const account = isWelcome ? this.#budget.open(() => socket.destroy()) : undefined;
    socket.on("error", () => {});
    if (account === undefined) {
      socket.destroy();
      return;
    }
    this.#links.set(key, { socket, account });
    socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
    socket.on("close", () => {
      this.#links.delete(key);
      this.#budget.close(account);
    });
    let ticks = 0;
    account.onTick = () => {
      if (++ticks > TIMEOUT_TICKS) account.drop();
    };
  }

  /** Reads until the HTTP version is known. */
  #sniff(socket: Socket): void {
    const link = socket.destroyed ? undefined : this.#links.get(keyOf(socket));
    socket.on("error", () => {});
    const refusal = link !== undefined && socket instanceof TLSSocket ? this.#tls?.refusalOf(socket) : undefined;
    if (refusal !== undefined) this.#onRefusal(socket, refusal);
    if (link === undefined || refusal !== undefined) {
      socket.destroy();
      return;
    }
    if (socket instanceof TLSSocket && socket.alpnProtocol === "h2") {
      this.#serveHttp2(socket, link);
      return;
    }
    let first = Buffer.alloc(0);
    const read = (chunk: Buffer) => {
      first = Buffer.concat([first, chunk]);
      const start = first.toString("latin1", 0, HTTP2_START.length);
      if (start !== HTTP2_START && HTTP2_START.startsWith(start)) return;
      socket.off("data", read).pause().unshift(first);
      if (start === HTTP2_START) this.#serveHttp2(socket, link);
      else new Http1Connection(socket, link.account, this.#maxJsonBytes, (exchange) => this.#answer(exchange));
      socket.resume();
    };
    socket.on("data", read);
  }

  get #maxJsonBytes(): number {
    return this.#limits.maxRequestBytes * JSON_FACTOR;
  }

  #serveHttp2(socket: Socket, link: Link): void {
    const { maxRequestBytes, maxStreams } = this.#limits;
    const commonName = socket instanceof TLSSocket && this.#tls?.namesUsers ? commonNameOf(socket) : "";
    const options = { commonName, maxBytes: maxRequestBytes + MESSAGE_BYTES, pause: this.#pause };
    link.http2 = new Http2Connection(socket, link.account, maxStreams, (stream) => {
      const { ":method": verb, ":path": path = "", "content-type": type = "" } = stream.headers;
      if (verb === "POST" && type.startsWith("application/grpc")) {
        return new GrpcCall(stream, this.#methods.get(path) ?? missing(path), options);
      }
      const exchange = new Http2Exchange(stream, this.#maxJsonBytes);
      this.#answer(exchange);
      return exchange;
    });
  }

  #answer(exchange: Exchange & BaseExchange): void {
    exchange.charge(this.#gateway(exchange)).catch(() => exchange.abort());
  }
}

/** Identifies a connection. A TLS socket and the one beneath it have the same key. */
function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/** The handler for an unknown method. */
function missing(path: string): Method {
  return (call) => {
    call.end(unimplemented(path));
    return { onMessage: () => {} };
  };
}

/** A TLS server that takes the policy's current options for each handshake. */
function secureServer(policy: TlsPolicy): Server {
  let inUse = policy.options();
  const server = createTlsServer({ ...inUse, ALPNProtocols: ["h2", "http/1.1"] });
  // Node's own listener starts the handshake, so this one must precede it.
  return server.prependListener("connection", () => {
    const options = policy.options();
    if (options !== inUse) server.setSecureContext(options);
    inUse = options;
  });
}
