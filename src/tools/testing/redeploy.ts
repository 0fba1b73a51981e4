import type { DeployTerms, Replayed, Started } from "../../actors/supervision/start/test-deploys.ts";
import { type Outcome, RaftError } from "../../base/errors/errors.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN } from "../../base/options/option-types.ts";
import type { Client } from "../../cluster/client/client.ts";
import { NO_COPY, type Obstacle } from "../../cluster/deploy/obstacle.ts";
import { startRelease } from "../../cluster/deploy/start-release.ts";
import type { ClusterWatch } from "./watch.ts";

/** The options of a test cluster's `redeploy`. */
export interface RedeployOptions {
  /**
   * Whether the peers end at once, as when their process is killed. They then take no snapshot, so the previous machine
   * first replays the commands since their last one. Otherwise they stop as at `Supervisor.stop`. Default: `restored`.
   */
  readonly kill?: boolean | undefined;
  /**
   * Whether the data lacks the previous machine's code, as a restored backup does. The new machine must then replay the
   * old commands itself, or is refused. Default false.
   */
  readonly restored?: boolean | undefined;
  /**
   * The option `checkReplay` of a start, for this deploy alone. With false, the new machine replays the old commands,
   * even if it is other code of the same `version`. Default: as the cluster was started.
   */
  readonly checkReplay?: boolean | undefined;
}

const REDEPLOY = strictOptions<RedeployOptions>("redeploy: ", {
  kill: BOOLEAN,
  restored: BOOLEAN,
  checkReplay: BOOLEAN,
});

/** What a deploy needs of a cluster, on threads or simulated. */
export interface DeployTarget<Spec extends { readonly module?: string | undefined }, Code> {
  readonly client: Pick<Client, "suspend" | "resume" | "isStopped" | "eventLog" | "warn">;
  /** Validates a value of the option `machine`. @throws RaftError `ERR_INVALID_OPTION` */
  parse(machine: unknown): Spec;
  /** Stops the peers that are running. Resolves once the client has published their events. */
  stopPeers(kill: boolean): Promise<void>;
  /**
   * Loads the state machine, and starts all peers. If it rejects or is deferred, they are down, and their events are
   * published.
   */
  startPeers(machine: Spec, terms: DeployTerms): Promise<Started<Code>>;
  /** Runs the code to which a start was deferred; see `PreviousRun`. */
  runPrevious(code: Code): Promise<Replayed>;
}

/** Creates a test cluster's `redeploy`, but for its result. */
export function redeployer<Spec extends { readonly module?: string | undefined }, Code>(
  watch: ClusterWatch,
  target: DeployTarget<Spec, Code>,
): (machine: unknown, options?: RedeployOptions) => Promise<void> {
  const { client } = target;
  let isDeploying = false;
  const checkRunning = () => {
    watch.check();
    if (client.isStopped) throw new RaftError("ERR_STOPPED", "the supervisor was stopped");
  };
  const logged = <Result>(run: () => Promise<Result>) => {
    checkRunning();
    return client.eventLog.duringStart(run);
  };
  const deploy = async (spec: Spec, { restored = false, kill = restored, checkReplay }: RedeployOptions) => {
    const start = (mayDefer: boolean, obstacle?: Obstacle) =>
      watch.duringStart(() => logged(() => target.startPeers(spec, { checkReplay, mayDefer, obstacle })));
    const runPrevious = (code: Code) => watch.duringStart(() => logged(() => target.runPrevious(code)), false);
    await target.stopPeers(kill);
    if (restored) {
      await start(false, NO_COPY);
      return;
    }
    await startRelease({
      startUnlessDeferred: async () => (await start(true)).previous,
      runPrevious: async (code) => (await runPrevious(code)).obstacle,
      start: async (obstacle) => void (await start(false, obstacle)),
      warn: client.warn,
    });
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
      await deploy(spec, options);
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
