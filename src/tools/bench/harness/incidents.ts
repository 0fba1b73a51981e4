import type { Supervisor } from "../../../actors/app/supervisor.ts";
import type { ClusterEvent } from "../../../cluster/monitoring/cluster-event.ts";
import type { BenchResult, Incident } from "./document.ts";

// The kinds of incident that a loop reports, and after which a row may lack its rate and its latencies.
export const OVERLOADED = "overloaded";
export const TIMEOUTS = "timeouts";
export const NO_LEADER = "no leader";

/** Counts incidents by kind. */
export class Incidents {
  readonly #byKind = new Map<string, Incident>();
  /** Whether the benchmark is causing the next election. */
  isElectionPlanned = false;

  add(incident: Incident): void {
    const first = this.#byKind.get(incident.kind);
    this.#byKind.set(incident.kind, first ? { ...first, count: first.count + incident.count } : incident);
  }

  has(kind: string): boolean {
    return this.#byKind.has(kind);
  }

  /** Returns the incidents since the last call, together with `others`. */
  take(others: readonly Incident[] = []): Incident[] {
    for (const incident of others) this.add(incident);
    const all = [...this.#byKind.values()];
    this.#byKind.clear();
    return all;
  }
}

/** Collects the incidents of a cluster from its present leader on, until it stops. */
export async function watchIncidents(supervisor: Pick<Supervisor, "leader" | "events">): Promise<Incidents> {
  const incidents = new Incidents();
  const { currentTerm } = await (await supervisor.leader()).status();
  const collect = async () => {
    for await (const event of supervisor.events()) {
      const kind = KINDS[event.type];
      if (kind === undefined || (event.type === "crash" && event.requested)) continue;
      if (event.type === "leader" && event.term <= currentTerm) continue;
      if (event.type === "leader" && incidents.isElectionPlanned) {
        incidents.isElectionPlanned = false;
        continue;
      }
      const reason = "error" in event && event.error ? `: ${event.error.message}` : "";
      incidents.add({ kind, count: 1, detail: `${event.peer}${event.type === "leader" ? ELECTED : reason}` });
    }
  };
  collect().catch((error: unknown) => incidents.add({ kind: "lost events", count: 1, detail: String(error) }));
  return incidents;
}

const ELECTED = " won an election that the benchmark did not cause";
const KINDS: Partial<Record<ClusterEvent["type"], string>> = {
  leader: "election",
  crash: "crash",
  "snapshot-failed": "failed snapshot",
  "given-up": "failed peer",
  wedged: "hung peer",
  "disk-full": "full disk",
};

export function describeIncident({ kind, detail }: Incident): string {
  return `${kind}: ${detail}`;
}

/** The kinds of incident in these rows, as a list in words. Empty if there were none. */
export function incidentKinds(rows: readonly BenchResult[]): string {
  return [...new Set(rows.flatMap(({ incidents = [] }) => incidents.map(({ kind }) => kind)))].join(", ");
}
