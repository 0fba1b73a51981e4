import { errorTagOf } from "../../../base/errors/error-data.ts";
import { Host } from "../../hosts/host.ts";
import type { HostOptions } from "../../hosts/options.ts";
import { type Command, HEAD, type Head, IMPORTED, RELEASE } from "../store/protocol.ts";

/** Starts a host of the object store. @throws RaftError as `Host.start` does; see also {@link needsUpgrade}. */
export async function startStoreHost(options: HostOptions): Promise<Host> {
  const host = await Host.tryStart(options, needsUpgrade);
  try {
    const { version } = await host.query<Head>(HEAD, { consistency: "local" });
    // The first command of format 2 tells the store that no calls of format 1 follow.
    if (version.startsWith(IMPORTED)) await host.session().propose([RELEASE, "", false] satisfies Command);
    return host;
  } catch (error) {
    await host.stop();
    throw error;
  }
}

/** Whether a host has failed to start because its prefix may hold data of an older format. */
export function needsUpgrade(error: unknown): boolean {
  const tag = errorTagOf(error);
  return tag === "needs-replay" || tag === "needs-import" || tag === "no-former-host";
}
