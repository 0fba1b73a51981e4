/**
 * The life cycle of a supervisor's thread.
 * - `stopping`: an orderly stop, which first sends the archive and the followers what they lack.
 * - `stopped`: that stop has succeeded. Only in this state may the thread be reused.
 * - `aborted`: it stops at once, since its start was not completed, or another cluster has taken its archive over.
 * - `lost`: the directory is gone or has another owner, so nothing may be written, not even at the stop.
 */
export type SupervisionState = "starting" | "running" | "stopping" | "stopped" | "aborted" | "lost";

export type SupervisionInput = "started" | "stop" | "stopped" | "archive-lost" | "directory-lost";

const LOSSES = { "archive-lost": "aborted", "directory-lost": "lost" } as const;

/** The next state for each input. Other inputs leave the state as it is. */
const TRANSITIONS: Record<SupervisionState, Partial<Record<SupervisionInput, SupervisionState>>> = {
  starting: { started: "running", stop: "aborted", ...LOSSES },
  running: { stop: "stopping", ...LOSSES },
  stopping: { stopped: "stopped", ...LOSSES },
  stopped: LOSSES,
  aborted: { "directory-lost": "lost" },
  lost: {},
};

export function nextState(state: SupervisionState, input: SupervisionInput): SupervisionState {
  return TRANSITIONS[state][input] ?? state;
}
