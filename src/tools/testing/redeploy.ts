import { type Outcome, RaftError } from "../../base/errors/errors.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN } from "../../base/options/option-types.ts";
import type { Client } from "../../cluster/client/client.ts";
import type { ClusterWatch, Deployed } from "./watch.ts";

/** The options of a test cluster's `redeploy`. */
export interface RedeployOptions {
  /**
   * Whether the peers end at once, as when their process is killed. They then take no snapshot, so the new state machine
   * must replay the commands since their last one. Default false: they stop as at `Supervisor.stop`.
   */
  readonly kill?: boolean | undefined;
  /**
   * The option `checkReplay` of a start, for this deploy alone. With false, other code of the same `version` may replay
   * the old commands. Default: as the cluster was started.
   */
  readonly checkReplay?: boolean | undefined;
}

const REDEPLOY = strictOptions<RedeployOptions>("redeploy: ", { kill: BOOLEAN, checkReplay: BOOLEAN });

/** What a deploy needs of a cluster, on threads or simulated. */
export interface DeployTarget<Spec extends { readonly module?: string | undefined }> {
  readonly client: Pick<Client, "suspend" | "resume" | "isStopped" | "eventLog">;
  /** Validates a value of the option `machine`. @throws RaftError `ERR_INVALID_OPTION` */
  parse(machine: unknown): Spec;
  /** Stops the peers that are running. Resolves once the client has published their events. */
  stopPeers(kill: boolean): Promise<void>;
  /** Loads the state machine, and starts all peers. If it rejects, they are down, and their events are published. */
  startPeers(machine: Spec, checkReplay: boolean | undefined): Promise<Deployed>;
}

/** Creates a test cluster's `redeploy`, but for its result. */
export function redeployer<Spec extends { readonly module?: string | undefined }>(
  watch: ClusterWatch,
  target: DeployTarget<Spec>,
): (machine: unknown, options?: RedeployOptions) => Promise<void> {
  const { client } = target;
  let isDeploying = false;
  const checkRunning = () => {
    watch.check();
    if (client.isStopped) throw new RaftError("ERR_STOPPED", "the supervisor was stopped");
  };
  return async (machine, options = {}) => {
    REDEPLOY.check(options);
    const spec = target.parse(machine);
    checkRunning();
    if (isDeploying)
      throw new RaftError("ERR_INVALID_OPTION", "redeploy: another deploy is in progress; await it first");
    isDeploying = true;
    watch.deploys++;
    const reason = stoppedForDeploy();
    client.suspend(reason);
    try {
      await target.stopPeers(options.kill === true);
      await watch.duringStart(() => {
        checkRunning();
        return client.eventLog.duringStart(() => target.startPeers(spec, options.checkReplay));
      });
    } finally {
      client.resume(reason, spec);
      isDeploying = false;
    }
    checkRunning();
  };
}

/** The error of a call that a deploy has ended. */
export function stoppedForDeploy(outcome: Outcome = "not-applied"): RaftError {
  return new RaftError("ERR_STOPPED", "the cluster was stopped for a deploy", { outcome });
}
