import { RaftError } from "../../base/errors/errors.ts";
import { processWarning } from "../../base/errors/process-warning.ts";
import { checkArgument, LIST } from "./arguments.ts";
import { type Conformance, checkCluster } from "./reference/check.ts";
import type { IncarnationRecord } from "./reference/trace.ts";

/**
 * Checks the records of a cluster against a reference implementation of Raft. The reference was written from Figure 2,
 * §5 to §8 and raft.tla, and shares no code with the algorithm that it checks. It requires that:
 * - the specification, or a named refinement of it, permits every step of every peer;
 * - every message that was received was sent;
 * - each incarnation of a peer starts with what the previous one left on disk;
 * - the properties of Figure 3 hold for the cluster as a whole.
 *
 * @param records the records of all incarnations of all peers, in any order. Some may be omitted; the messages that
 * others received from them are then trusted. The cluster must have stopped: otherwise one record may contain messages
 * that are still missing from another, which was read earlier. The records of several clusters are checked separately,
 * with a warning.
 * @throws RaftError `ERR_INVALID_OPTION` if there are no records.
 */
export function checkConformance(records: readonly IncarnationRecord[]): Conformance {
  checkArgument("checkConformance: records", records, LIST);
  const clusters = new Set(records.map(({ start }) => start.cluster));
  const named = [...clusters].filter((cluster) => cluster !== undefined);
  if (records.length === 0)
    throw invalid("got no records, so there is nothing to check; read the folder that the option record names");
  if (named.length > 1)
    processWarning(invalid(`got records of the clusters ${named.join(", ")}; give each cluster its own folder`));
  let steps = 0;
  for (const cluster of clusters) {
    const verdict = checkCluster(records.filter(({ start }) => start.cluster === cluster));
    if (!verdict.accepted) return verdict;
    steps += verdict.steps;
  }
  return { accepted: true, lives: records.length, steps };
}

function invalid(problem: string): RaftError {
  return new RaftError("ERR_INVALID_OPTION", `checkConformance: ${problem}`);
}
