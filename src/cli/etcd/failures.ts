import type { Supervisor } from "../../actors/app/supervisor.ts";
import type { Logger } from "../../cluster/monitoring/logger.ts";
import { majority } from "../../raft/quorum.ts";
import { withFlags } from "../flag-advice.ts";
import { stderr } from "../output.ts";

/** Writes a line to stderr. */
export function report(message: string): void {
  stderr.write(`flotilla etcd: ${message}\n`);
}

/** Reports members that crash or fail, with the causes. As a logger, it also sees failures during startup. */
export const failureLogger: Logger = { debug() {}, info() {}, warn: reportWithCauses, error: reportWithCauses };

function reportWithCauses(message: string, fields: { readonly error?: Error } = {}): void {
  let line = message;
  for (let cause = fields.error?.cause; cause instanceof Error; cause = cause.cause) {
    if (!line.includes(cause.message)) line += `: ${cause.message}`;
  }
  report(withFlags("etcd", line));
}

/** Resolves when the signal is aborted, all members have failed permanently, or the cluster has shut itself down. */
export async function untilNoneIsLeft(supervisor: Supervisor, signal: AbortSignal): Promise<void> {
  // Subscribe before reading the states, so that no change is missed.
  const events = supervisor.events({ signal });
  const isAnyLeft = async () => {
    const statuses = (await Promise.all(supervisor.peers.map((peer) => peer.status()))).filter((one) => !one.isLearner);
    const left = statuses.filter(({ state }) => state !== "given-up" && state !== "wedged").length;
    if (left > 0 && left < majority(statuses.length)) {
      report(
        `only ${left} of ${statuses.length} members are left, so only serializable reads work: run this command again`,
      );
    }
    return left > 0;
  };
  if (!(await isAnyLeft())) return;
  for await (const { type } of events) {
    if ((type === "given-up" || type === "wedged") && !(await isAnyLeft())) return;
  }
}
