import { createServer as createHttpServer, type Server as HttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, TLSSocket, type TlsOptions } from "node:tls";
import type { Gateway } from "../gateway/gateway.ts";
import type { Limits } from "../limits.ts";
import { unimplemented } from "../services/left-out.ts";
import type { Method } from "./call.ts";
import { exchangeOf, StreamExchange } from "./exchange.ts";
import { serveStream } from "./grpc.ts";
import { Http2Connection } from "./http2.ts";
import type { Pause } from "./pause.ts";

/** A message may be so much longer than a request, so that a client is told that its request is too large. */
const MESSAGE_BYTES = 512 << 10;

/** A request may be so many times longer in JSON: base64 adds a third, and the names of the fields some. */
const JSON_FACTOR = 2;

/** A port for gRPC and plain HTTP. */
export class Port {
  readonly #create: () => Server;
  /** One for each address. */
  readonly #servers: Server[] = [];
  readonly #http: HttpServer;
  readonly #serve: (socket: Socket) => void;
  readonly #sockets = new Set<Socket>();
  #isOpen = true;

  /**
   * @param methods of gRPC, by their paths, such as "/etcdserverpb.KV/Range".
   * @param gateway answers everything else.
   * @param tls without it nothing is encrypted.
   * @param pause while it lasts, calls of gRPC stand still.
   */
  constructor(
    methods: ReadonlyMap<string, Method>,
    gateway: Gateway,
    { maxRequestBytes, maxStreams }: Limits,
    tls: TlsOptions | undefined,
    pause: Pause,
  ) {
    const maxBytes = maxRequestBytes + MESSAGE_BYTES;
    const maxJsonBytes = maxRequestBytes * JSON_FACTOR;
    this.#http = createHttpServer((request, response) => gateway(exchangeOf(request, response, maxJsonBytes)));
    this.#serve = (socket) => {
      const options = { commonName: commonNameOf(socket), maxBytes, pause };
      new Http2Connection(socket, maxStreams, (stream) => {
        const { ":path": path = "", "content-type": type = "" } = stream.headers;
        if (type.startsWith("application/grpc")) {
          return serveStream(stream, methods.get(path) ?? missing(path), options);
        }
        const exchange = new StreamExchange(stream, maxJsonBytes);
        gateway(exchange);
        return exchange;
      });
    };
    const accept = (socket: Socket) => this.#accept(socket);
    this.#create = () =>
      tls === undefined ? createServer(accept) : createTlsServer({ ...tls, ALPNProtocols: ["h2", "http/1.1"] }, accept);
  }

  /**
   * @param hosts the addresses to listen on.
   * @param port 0: one that is free at the first address.
   * @returns the port.
   */
  async listen(hosts: readonly string[], port: number): Promise<number> {
    let number = port;
    for (const host of hosts) {
      const server = this.#create();
      this.#servers.push(server);
      await new Promise<void>((resolve, reject) => {
        server.once("error", reject);
        server.listen({ host, port: number }, () => {
          server.off("error", reject);
          resolve();
        });
      });
      number = (server.address() as AddressInfo).port;
    }
    return number;
  }

  /** Ends all connections, and each new one at once, until it is opened again. The port itself stays taken. */
  setOpen(isOpen: boolean): void {
    this.#isOpen = isOpen;
    if (!isOpen) for (const socket of this.#sockets) socket.destroy();
  }

  async close(): Promise<void> {
    this.setOpen(false);
    const listening = this.#servers.filter((server) => server.listening);
    await Promise.all(listening.map((server) => new Promise((resolve) => server.close(resolve))));
  }

  #accept(socket: Socket): void {
    if (!this.#isOpen) {
      socket.destroy();
      return;
    }
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    socket.on("error", () => {});
    socket.setNoDelay(true);
    socket.once("data", (first: Buffer) => {
      socket.pause();
      socket.unshift(first);
      // The first words of a client of HTTP/2 are "PRI * HTTP/2.0".
      if (first.toString("latin1", 0, 3) === "PRI") this.#serve(socket);
      else this.#http.emit("connection", socket);
      socket.resume();
    });
  }
}

/** In the place of a method that there is not. */
function missing(path: string): Method {
  return (call) => {
    call.end(unimplemented(path));
    return { onMessage: () => {} };
  };
}

/** The name in the certificate of a client, when it has one that was verified. */
function commonNameOf(socket: Socket): string {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return "";
  return String(socket.getPeerCertificate().subject?.CN ?? "");
}
