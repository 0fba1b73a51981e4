// What the tallies of a loop say about its run.
import { sum } from "../../../base/quantiles.ts";
import type { Incident } from "./document.ts";
import { short } from "./figures.ts";
import { NO_LEADER, OVERLOADED, TIMEOUTS } from "./incidents.ts";
import { together } from "./latencies.ts";
import type { Tally } from "./tally.ts";

/** An open loop has fallen behind if it completes less than this share of the calls that were due. */
const MIN_COMPLETED = 0.9;

const LEFT_OUT =
  "Its slowest calls are unknown, so the rate and the latencies of such a run are left out. Any that its row shows are those of the better runs.";

/** The calls that an open loop had to complete. */
interface Demand {
  readonly rate: number;
  readonly seconds: number;
  /** Whether the option `during` acted on the cluster meanwhile, so that a stall is what was to be measured. */
  readonly isScripted: boolean;
}

/**
 * @param completed the calls that completed during the measurement, which give the rate.
 * @param phases the calls that give the latencies.
 * @param demand undefined for a closed loop.
 */
export function outcomeOf(completed: Tally, phases: readonly Tally[], demand?: Demand) {
  // A command that has timed out may still be applied, so the work that was done is unknown.
  const unknown = timeoutsIn([completed, ...phases], demand);
  const incident = unknown ?? backlogIn(completed, phases, demand);
  const applied = unknown ? Number.NaN : completed.answered;
  return {
    done: applied - completed.threw,
    applied,
    latencies: together(unknown ? [] : phases.map(({ latencies }) => latencies)),
    failures: sum(phases.map(({ failures }) => failures)),
    failure: phases.find(({ failure }) => failure !== undefined)?.failure,
    threw: sum(phases.map(({ threw }) => threw)),
    firstThrown: phases.find(({ firstThrown }) => firstThrown !== undefined)?.firstThrown,
    incidents: incident ? [incident] : [],
  };
}

/** To a client, an outage and an overload look the same once its calls time out, so this blames neither. */
function timeoutsIn(tallies: readonly Tally[], demand?: Demand): Incident | undefined {
  if (tallies.some(({ leaderless }) => leaderless > 0)) {
    return { kind: NO_LEADER, count: 1, detail: `calls timed out in a run without finding a leader. ${LEFT_OUT}` };
  }
  if (tallies.every(({ timeouts }) => timeouts === 0)) return undefined;
  const advice = `Unless a fault or a signal has caused this, use ${lessLoad(demand)}.`;
  return { kind: TIMEOUTS, count: 1, detail: `calls timed out or were aborted in a run. ${LEFT_OUT} ${advice}` };
}

/** Calls that were refused, or late. It is no overload if as many were due during a single stall. */
function backlogIn(completed: Tally, phases: readonly Tally[], demand?: Demand): Incident | undefined {
  const { rate = 0, seconds = 0 } = demand ?? {};
  const refused = sum(phases.map((phase) => phase.refused));
  const late = Math.floor(MIN_COMPLETED * rate * seconds) - completed.answered - completed.failures;
  const missed = Math.max(refused, late);
  if (missed <= 0) return undefined;
  if (missed <= (rate * completed.stallMs) / 1_000) {
    const detail = `no call was answered for ${short(completed.stallMs)} ms, so fewer completed than were due.`;
    return demand?.isScripted ? undefined : { kind: "stall", count: 1, detail };
  }
  const effect =
    refused > 0
      ? "calls were refused, so the figures are those of the others"
      : "calls were due faster than they completed, so the latencies depend on the length of the run";
  return { kind: OVERLOADED, count: 1, detail: `${effect}. Use ${lessLoad(demand)}.` };
}

function lessLoad(demand?: Demand): string {
  return demand ? "a lower rate" : "fewer clients";
}
