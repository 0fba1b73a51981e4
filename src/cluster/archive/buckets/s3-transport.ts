import { type Abortable, setMaxListeners } from "node:events";
import type { Agent, AgentOptions } from "node:http";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import type * as Sdk from "@aws-sdk/client-s3";
import { messageOf } from "../../../base/errors/thrown.ts";
import { ownModule } from "../../../home.ts";
import { proxyFor, type Target } from "./proxy.ts";

type Handler = Sdk.S3Client["config"]["requestHandler"];

/**
 * Sends the SDK's requests, each directly or through its proxy. It decides for each request, since credentials may come from
 * another host than the files do.
 */
export class Transport {
  /** The proxy of the latest request. */
  proxy: URL | undefined;
  readonly #sdk: typeof Sdk;
  readonly #silenceMs: number;
  /** By the protocol and the proxy. */
  readonly #handlers = new Map<string, Promise<Handler>>();
  /** Ends the connections that still wait for a proxy's answer, which no agent knows of. */
  readonly #destroyed = new AbortController();

  constructor(sdk: typeof Sdk, silenceMs: number) {
    this.#sdk = sdk;
    this.#silenceMs = silenceMs;
    setMaxListeners(0, this.#destroyed.signal);
  }

  async handle(request: Target, options?: object): ReturnType<Handler["handle"]> {
    const proxy = proxyFor(request);
    this.proxy = proxy;
    const key = `${request.protocol} ${proxy}`;
    const handler = this.#handlers.getOrInsertComputed(key, () => this.#createHandler(request.protocol, proxy));
    return (await handler).handle(request, options);
  }

  destroy(): void {
    const ending = [...this.#handlers.values()].map(async (handler) => (await handler).destroy?.());
    void Promise.allSettled(ending).then(() => this.#destroyed.abort());
  }

  async #createHandler(protocol: string, proxy: URL | undefined): Promise<Handler> {
    const timeout = this.#silenceMs;
    // An idle connection is closed, before a router can forget it silently.
    const agent =
      proxy === undefined
        ? { timeout }
        : await proxyAgent(protocol, proxy, { timeout, keepAlive: true, signal: this.#destroyed.signal });
    const requestHandler = { connectionTimeout: timeout, socketTimeout: timeout, httpAgent: agent, httpsAgent: agent };
    // The SDK exports its handler only as a part of a client.
    return new this.#sdk.S3Client({ requestHandler }).config.requestHandler;
  }
}

/**
 * HTTPS goes through a tunnel. Plain HTTP is forwarded, since most proxies allow tunnels only to port 443. The agent's
 * package is loaded from beside the installed one, as the SDK is.
 */
async function proxyAgent(protocol: string, proxy: URL, options: AgentOptions & Abortable): Promise<Agent> {
  const [name, exported] =
    protocol === "https:" ? ["https-proxy-agent", "HttpsProxyAgent"] : ["http-proxy-agent", "HttpProxyAgent"];
  try {
    const { href } = pathToFileURL(createRequire(ownModule("home")).resolve(name));
    const { [exported]: ProxyAgent } = await import(/* @vite-ignore */ href);
    // The agent would guess the protocol from a stack trace. That fails for a connection to reuse, or if traces are short.
    return Object.assign(new ProxyAgent(proxy, options), { isSecureEndpoint: () => protocol === "https:" });
  } catch (cause) {
    const problem = `a proxy needs the optional package ${name}, which cannot be loaded`;
    throw new Error(`${problem} (${messageOf(cause).split("\n")[0]}). Install it: npm install ${name}`);
  }
}
