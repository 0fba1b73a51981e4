import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Supervisor } from "../../actors/app/supervisor.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { messageOf } from "../../base/errors/thrown.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { admitted, closeServer, listenLocally, newToken } from "../../base/system/secret-url.ts";
import { Controls } from "./controls.ts";
import { type PageDocument, pageHtml, withPolicy } from "./document.ts";
import { LiveFeed } from "./live-feed.ts";
import { parseFault } from "./manual-fault.ts";
import { PAGE_OPTIONS, type PageOptions } from "./options.ts";

/** The maximum size of a request body, in bytes. */
const MAX_BODY_BYTES = 64 << 10;

/** A live page that is being served. It closes when its supervisor stops. */
export interface Page extends AsyncDisposable {
  /**
   * The URL to open in a browser on this machine. It contains a secret token: anyone who has it can inject faults
   * and remove peers.
   */
  readonly url: string;
  /** Resolves when the first browser connects, or when the page is closed. */
  readonly opened: Promise<void>;
  /** Closes the port and all connections, and releases the page's hold. Other faults stay in effect. Later calls return the same promise. */
  close(): Promise<void>;
  /** @internal The peers whose disks were destroyed on the page. */
  readonly destroyed: ReadonlySet<string>;
  /**
   * @internal Runs a script of faults, and says so on the page. The user's first action aborts `touched`, and takes
   * effect once the script has ended.
   */
  runScript(script: (touched: AbortSignal) => Promise<void>): Promise<void>;
  /** @internal Makes the page read-only, and ends its hold and disk faults. Resolves once its requests have settled. */
  lock(): Promise<void>;
}

/**
 * Serves a web page that shows a running cluster and lets you inject faults by hand. It is meant for development: it is
 * reachable only from this machine, and the peers trace their steps only while a browser is connected.
 * @throws RaftError `ERR_INVALID_OPTION` for an invalid option or supervisor, `ERR_STOPPED` if the supervisor has stopped; Node's error
 * if the port cannot be bound.
 */
export async function openPage(supervisor: Supervisor, options: PageOptions = {}): Promise<Page> {
  if (typeof supervisor?.ruleOfAllLinks !== "function") {
    const expected =
      "a Supervisor, such as that of spawnCluster, app.supervisor or, with attach, app.cluster.supervisor in the owner";
    throw invalidOption("openPage: supervisor", expected, supervisor?.constructor.name);
  }
  PAGE_OPTIONS.check(options);
  const document = withPolicy(await pageHtml());
  const controls = new Controls(supervisor, { ...options });
  const feed = new LiveFeed(supervisor, controls);
  const token = newToken();
  const server = createServer((request, response) => {
    serve({ controls, document, feed, token }, request, response).catch((error: unknown) => {
      respond(response, error instanceof RaftError ? 400 : 500, { error: messageOf(error) });
    });
  });
  let url: string;
  try {
    url = await listenLocally(server, options.port ?? 0, token);
    await controls.slowDown();
  } catch (error) {
    server.close();
    feed.end();
    throw error;
  }
  let closed: Promise<void> | undefined;
  const close = () => {
    if (closed === undefined) feed.end();
    closed ??= closeServer(server).finally(() => controls.close());
    return closed;
  };
  feed.ended.then(close);
  return {
    url,
    opened: feed.watched,
    destroyed: controls.destroyed,
    runScript: (script) => controls.runScript(script),
    lock: () => controls.lock(),
    close,
    [Symbol.asyncDispose]: close,
  };
}

interface Served {
  readonly controls: Controls;
  readonly document: PageDocument;
  readonly feed: LiveFeed;
  readonly token: string;
}

async function serve(served: Served, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { document, feed, controls, token } = served;
  response.setHeader("Cache-Control", "no-store");
  response.setHeader("Referrer-Policy", "no-referrer");
  response.setHeader("X-Content-Type-Options", "nosniff");
  response.setHeader("X-Frame-Options", "DENY");
  response.setHeader("Cross-Origin-Resource-Policy", "same-origin");
  const path = admitted(request, token);
  if (path === undefined) {
    respond(response, 403, { error: "open the full URL that openPage() returned, on this machine" });
    return;
  }
  switch (`${request.method} ${path}`) {
    case "GET ":
      // The page's relative URLs need the trailing slash.
      response.writeHead(308, { Location: `/${token}/` }).end();
      return;
    case "GET /":
      response.writeHead(200, {
        "Content-Type": "text/html; charset=utf-8",
        "Content-Security-Policy": `${document.policy}; frame-ancestors 'none'`,
      });
      response.end(document.html);
      return;
    case "GET /live":
      response.writeHead(200, { "Content-Type": "text/event-stream" });
      feed.add(response);
      return;
    case "POST /faults": {
      const result = controls.inflict(parseFault(await textOf(request))).then(() => ({}));
      const id = request.headers["action-id"];
      if (id === undefined) return respond(response, 200, await result);
      // A browser has six connections, so an action that may wait must not keep one.
      respond(response, 202, {});
      return feed.report(`result-${id}`, await result.catch((error) => ({ error: messageOf(error) })));
    }
    default:
      respond(response, 404, { error: "not found" });
  }
}

function respond(response: ServerResponse, status: number, body: unknown): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
}

async function textOf(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.byteLength;
    if (bytes > MAX_BODY_BYTES) throw new RaftError("ERR_INVALID_OPTION", "the fault is too long");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
