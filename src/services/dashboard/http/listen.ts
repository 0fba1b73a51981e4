import { createServer } from "node:http";
import { RaftError } from "../../../base/errors/errors.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { BOOLEAN, integerIn, optionType } from "../../../base/options/option-types.ts";
import { admitted, closeServer, listenLocally, newToken } from "../../../base/system/secret-url.ts";
import type { Respond } from "./incoming.ts";
import { handle } from "./node.ts";

/** The options of `listen`. */
export interface DashboardListenOptions {
  /** The port at 127.0.0.1, from 0 to 65535. Default: 0, which picks a free port. */
  readonly port?: number | undefined;
  /** Whether those who have the URL may change anything. Default false. */
  readonly canWrite?: boolean | undefined;
  /** The `by` of their changes. Default "dashboard". */
  readonly name?: string | undefined;
}

/** A dashboard on a port of its own. It closes when the app ends. */
export interface DashboardServer extends AsyncDisposable {
  /** The URL to open on this machine, or through a tunnel. It contains a secret token: anyone who has it can read all data. */
  readonly url: string;
  /** Closes the port and all connections. Actions that have begun continue. Later calls return the same promise. */
  close(): Promise<void>;
}

const NAMES = strictOptions<DashboardListenOptions>("listen: ", {
  port: integerIn(0, 65_535),
  canWrite: BOOLEAN,
  name: optionType("a user's name", (name) => typeof name === "string" && name.trim() !== ""),
});

/** Implements `Dashboard.listen`. */
export async function listen(
  respond: Respond,
  appClosed: Promise<unknown>,
  options: DashboardListenOptions,
): Promise<DashboardServer> {
  NAMES.check(options);
  const { port = 0, canWrite = false, name = "dashboard" } = options;
  const token = newToken();
  const server = createServer((request, response) => {
    void handle(request, response, `/${token}`, async (incoming) =>
      admitted(request, token) === undefined
        ? new Response("Open the full URL that listen() returned, on this machine.", { status: 403 })
        : respond(incoming, { name, canWrite }),
    );
  });
  const url = await listenLocally(server, port, token);
  let closed: Promise<void> | undefined;
  const close = () => {
    closed ??= closeServer(server);
    return closed;
  };
  void appClosed.then(close);
  if ((await Promise.race([appClosed, "running"])) !== "running") {
    await close();
    throw new RaftError("ERR_STOPPED", "listen: the app has stopped");
  }
  return { url, close, [Symbol.asyncDispose]: close };
}
