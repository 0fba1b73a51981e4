import { fromErrorData } from "../../../base/errors/error-data.ts";
import type { RaftError } from "../../../base/errors/errors.ts";
import { OTHER_CODE_ADVICE } from "../../../cluster/deploy/advice.ts";
import type { Obstacle } from "../../../cluster/deploy/obstacle.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import { MAY_BE_REPEATED, type Operation } from "../operation.ts";
import { type StartingCluster, type StoppingCluster, snapshotForStop } from "./deploy-sequence.ts";
import { StopSnapshot } from "./stop-snapshot.ts";

/** What a {@link PreviousRun} needs of a cluster. */
export type ReplayingCluster = Omit<StoppingCluster, "closeIntake" | "warn"> & Pick<StartingCluster, "startPeers">;

/** The errors that say nothing about the code. The run goes on without such a peer, as any start does. */
const OF_STORE = /^ERR_(STORAGE_|DIRECTORY_|DIVERGED)/;

/** The events of such a run that a test cluster publishes. Its checks need them to follow what the peers apply. */
export const TRACED_EVENTS: ReadonlySet<EventData["type"]> = new Set(["up", "down", "snapshot"]);

/**
 * The run in which the previous code applies its last commands, and stops cleanly. It admits no command.
 *
 * Invariant: no snapshot is requested before every running peer has applied the whole log. Any peer's replay may yet differ
 * from the evidence, and a snapshot would make a wrong state permanent.
 */
export class PreviousRun {
  #failure: RaftError | undefined;
  #operation: Operation | undefined;

  /** Call it with each event of the peers. One peer's failure fails the run. */
  take(event: EventData): void {
    if (event.type !== "crash" && event.type !== "wedged") return;
    if (event.error === undefined || OF_STORE.test(event.error.code)) return;
    this.#failure ??= fromErrorData(event.error);
    this.#operation?.end(this.#failure);
  }

  /**
   * Call it on stopped peers that take no snapshot by themselves. They have stopped again when it settles.
   * @returns why there are still commands to replay. Undefined if the run has succeeded.
   * @throws RaftError `ERR_WEDGED` if a peer cannot be ended.
   */
  async run(cluster: ReplayingCluster): Promise<Omit<Obstacle, "changed"> | undefined> {
    try {
      await cluster.startPeers();
      await cluster.operate("the replay", async (operation) => {
        this.#operation = operation;
        if (this.#failure !== undefined) throw this.#failure;
        await new StopSnapshot(cluster).awaitApplied(operation);
        await snapshotForStop(operation, cluster);
      });
      return undefined;
    } catch (error) {
      return obstacleOf(this.#failure ?? (error as RaftError));
    } finally {
      await cluster.endPeers(false);
    }
  }
}

/** A call that throws or hangs would do so again. Any other failure may be absent among the previous release's files. */
function obstacleOf({ code, message }: RaftError): Omit<Obstacle, "changed"> {
  const why = message.replace(`. ${OTHER_CODE_ADVICE}`, "").replace(MAY_BE_REPEATED, "").replace(/\.$/, "");
  return { kind: code === "ERR_MACHINE_THREW" || code === "ERR_MACHINE_STUCK" ? "failed" : "unusable", why };
}
