import type { AsyncLocalStorage } from "node:async_hooks";
import { syncBuiltinESMExports } from "node:module";
import { format } from "node:util";
import { type Host as AnyHost, hosts as allHosts } from "../../testing/globals/host.ts";
import { installGlobals } from "../../testing/globals/install.ts";
import { holdVirtualTime } from "../../testing/globals/readings.ts";
import { replace } from "../../testing/globals/replace.ts";
import type { Owner } from "./failure.ts";
import { interceptRealWork, type RealWork } from "./real-work.ts";

/** The time, randomness and console of one incarnation of a peer, or of a server or a clerk. */
export interface Host extends AnyHost {
  readonly owner: Owner;
  /** Undefined for the code at the top of the solution's modules, which may do real work. */
  readonly realWork?: RealWork | undefined;
  log(text: string): void;
}

/** The host of the running code. Within a sandbox, every host is the grader's. */
export const hosts = allHosts as AsyncLocalStorage<Host | undefined>;

/** The thread may also have hosts of `clock.run`, whose console is real. */
function gradedHost(): Host | undefined {
  const host = hosts.getStore();
  return host?.log === undefined ? undefined : host;
}

let isInstalled = false;

/** Installs the virtual globals, and what only the grader needs: the console, `process.exit` and the check for real work. */
export function installVirtualGlobals(): void {
  if (isInstalled) return;
  isInstalled = true;
  installGlobals();
  holdVirtualTime();
  replace(process, gradedHost, {
    exit() {
      throw new Error("process.exit() would end the tester too");
    },
  });
  const log = (host: Host, ...args: unknown[]) => host.log(format(...args));
  replace(console, gradedHost, { log, info: log, debug: log, warn: log, error: log });
  const write = (host: Host, text: unknown) => host.log(String(text).trimEnd()) ?? true;
  for (const stream of [process.stdout, process.stderr]) replace(stream, gradedHost, { write });
  interceptRealWork(() => {
    const { owner, realWork } = gradedHost() ?? {};
    return owner === undefined || realWork === undefined ? undefined : { owner, realWork };
  });
  syncBuiltinESMExports();
}
