import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";

/** What clients have sent. */
export interface Traffic {
  requests: number;
  /** In the bodies of requests. */
  bytes: number;
}

export interface CountingProxy extends AsyncDisposable {
  readonly port: number;
  /** The traffic since the previous call. */
  take(): Traffic;
}

/** Passes HTTP requests on to a local port, unchanged, so that their signatures stay valid. */
export async function startProxy(target: number): Promise<CountingProxy> {
  let traffic: Traffic = { requests: 0, bytes: 0 };
  const server = createServer((incoming, response) => {
    const { method, url: path, headers } = incoming;
    traffic.requests++;
    const outgoing = request({ host: "127.0.0.1", port: target, method, path, headers, agent: false }, (answer) => {
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
    });
    outgoing.on("error", () => response.destroy());
    incoming.on("data", (chunk: Buffer) => (traffic.bytes += chunk.length)).pipe(outgoing);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    port: (server.address() as AddressInfo).port,
    take() {
      const taken = traffic;
      traffic = { requests: 0, bytes: 0 };
      return taken;
    },
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await once(server, "close");
    },
  };
}
