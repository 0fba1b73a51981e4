import type { Supervisor } from "../../../actors/app/supervisor.ts";

type Target = Pick<Supervisor, "peer" | "faults" | "transferLeadership">;

/** How a fault is injected into a peer, and how it is undone. */
export interface PeerFault {
  inject(supervisor: Target, id: string): Promise<unknown>;
  undo?(supervisor: Target, id: string): Promise<void>;
}

/** The values of `--faults`. */
export const PEER_FAULTS: Readonly<Record<"crash" | "pause" | "partition" | "transfer", PeerFault>> = {
  // Nothing to undo: the restart policy or the benchmark starts the peer again.
  crash: { inject: (supervisor, id) => supervisor.peer(id).crash() },
  pause: {
    inject: (supervisor, id) => supervisor.peer(id).pause(),
    undo: (supervisor, id) => supervisor.peer(id).resume(),
  },
  // `heal` would also remove the rules of `--drop` and `--delay-ms`.
  partition: { inject: ({ faults }, id) => faults.isolate(id), undo: ({ faults }, id) => faults.connect(id) },
  transfer: { inject: (supervisor) => supervisor.transferLeadership() },
};
