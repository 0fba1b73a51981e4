import { invariant, RaftError } from "../../../base/errors/errors.ts";
import type { PeerId } from "../../../raft/message.ts";
import { isPermanent } from "../../../storage/files/permanent-errors.ts";
import { isShortage } from "../../../storage/files/shortage.ts";

/**
 * The life cycle of a peer, as a pure state machine. `PeerLifecycle` feeds it and acts on the states that it enters.
 *
 *     state                       input                              next state
 *     --------------------------  ---------------------------------  ----------
 *     any without a thread        spawn                              running
 *     running                     crash                              crashing
 *     running, crashing           stop                               stopping
 *     running                     exit in the phase needs-preloads   reloading
 *     running, crashing           exit with a fatal error            failed
 *     running, crashing           any other exit                     crashed
 *     stopping                    exit                               stopped
 *
 * While there is a thread, `progress` advances its {@link Phase}. Other inputs leave the state as it is. Being paused
 * or wedged is not a state here, because neither changes what an exit means; both are in the status table.
 */
export type LifecycleState = WithThread | WithoutThread;

/**
 * How far a thread has got with its start: `opening` → `opened` → `up`, or `opening` → `needs-preloads`.
 * - `opening`: it is opening the store and loading the state machine.
 * - `needs-preloads`: it could not load the state machine without the app's preloads, and is about to exit.
 * - `opened`: both have succeeded, and it is recovering the state.
 * - `up`: it takes part in the cluster.
 */
export type Phase = "opening" | "needs-preloads" | "opened" | "up";

type WithThread =
  | { readonly kind: "running"; readonly phase: Phase }
  /** `crash()` is terminating the thread. */
  | { readonly kind: "crashing"; readonly phase: Phase }
  /** `stop()` is shutting the thread down. */
  | { readonly kind: "stopping"; readonly phase: Phase };

/** In each of these, `error` is the one with which the last thread exited, and `requested` means by `crash()`. */
export type WithoutThread =
  /** The peer stays down until `start()`. This is the initial state. */
  | { readonly kind: "stopped"; readonly error: RaftError | undefined }
  /** A thread with the app's preloads is started at once. This does not count as a crash. */
  | { readonly kind: "reloading"; readonly error: RaftError | undefined }
  /** The `Restarter` decides whether and when the peer is restarted. */
  | { readonly kind: "crashed"; readonly error: RaftError | undefined; readonly requested: boolean }
  /** A restart would fail in the same way, so the peer is marked as `given-up`. */
  | { readonly kind: "failed"; readonly error: RaftError; readonly requested: boolean };

export type LifecycleInput =
  { readonly kind: "spawn" | "crash" | "stop" } | { readonly kind: "progress"; readonly phase: Phase } | Exit;

interface Exit {
  readonly kind: "exit";
  readonly peer: PeerId;
  readonly code: number;
  /** The error that the thread reported or threw, or for which the supervisor terminated it. */
  readonly error: RaftError | undefined;
  /** See `Preloads.blame`. */
  readonly blame: (error: RaftError) => RaftError;
}

export const INITIAL: LifecycleState = { kind: "stopped", error: undefined };

/**
 * The state that a peer is working towards. A call changes it before it waits for anything, so calls that overlap end
 * in the same state as if each had been awaited.
 */
export type WantedState = "down" | "up" | "paused";

/**
 * The wanted state after a call, or after a crash of any cause. A start does not end a pause, and a crash does.
 * @param restarts whether a crashed peer is restarted.
 */
export function wantedAfter(wanted: WantedState, call: PeerCall, restarts: boolean): WantedState {
  if (call === "stop" || (call === "crash" && !restarts)) return "down";
  if (wanted === "down") return call === "start" ? "up" : "down";
  if (call === "start") return wanted;
  return call === "pause" ? "paused" : "up";
}

/** The calls that change a peer's wanted state. */
export type PeerCall = "start" | "stop" | "pause" | "resume" | "crash";

/** The error of a call that has waited for a start, which failed. */
export function notStarted(id: PeerId, cause: RaftError): RaftError {
  if (cause.code === "ERR_PEER_DOWN") return cause;
  return new RaftError("ERR_PEER_DOWN", `${id} is not up: ${cause.message}`, { cause });
}

/** Errors during a start that would recur at every start. */
const FATAL: ReadonlySet<string> = new Set([
  "ERR_STORAGE_LOST",
  "ERR_DIVERGED",
  "ERR_INVALID_OPTION",
  "ERR_MACHINE_MODULE",
  "ERR_MACHINE_THREW",
  "ERR_BUNDLED",
] satisfies RaftError["code"][]);

export function transition(state: LifecycleState, input: Exit): WithoutThread;
export function transition(state: LifecycleState, input: LifecycleInput): LifecycleState;
export function transition(state: LifecycleState, input: LifecycleInput): LifecycleState {
  if (!("phase" in state)) {
    invariant(input.kind !== "exit" && input.kind !== "progress", () => `${input.kind} of a peer without a thread`);
    return input.kind === "spawn" ? { kind: "running", phase: "opening" } : state;
  }
  invariant(input.kind !== "spawn", () => "a peer has at most one thread");
  switch (input.kind) {
    case "progress":
      return { ...state, phase: input.phase };
    case "crash":
      return state.kind === "running" ? { ...state, kind: "crashing" } : state;
    case "stop":
      return { ...state, kind: "stopping" };
    case "exit":
      return afterExit(state, input);
  }
}

function afterExit(state: WithThread, exit: Exit): WithoutThread {
  if (state.kind === "running" && state.phase === "needs-preloads" && !isShortage(exit.error)) {
    return { kind: "reloading", error: exit.error };
  }
  const error = reasonFor(state, exit);
  if (state.kind === "stopping") return { kind: "stopped", error };
  const requested = state.kind === "crashing";
  return error !== undefined && isFatal(error, state.phase)
    ? { kind: "failed", error, requested }
    : { kind: "crashed", error, requested };
}

/** The error to report for an exit. Undefined if the exit was requested and nothing went wrong. */
function reasonFor({ kind, phase }: WithThread, { peer, code, error, blame }: Exit): RaftError | undefined {
  if (error === undefined && kind !== "running") return undefined;
  const reason = error ?? new RaftError("ERR_STOPPED", `${peer} ended with exit code ${code}`);
  const hasLoaded = phase === "opened" || phase === "up";
  return !hasLoaded && reason.code === "ERR_STOPPED" ? blame(reason) : reason;
}

/** Whether a restart would fail with the same error. */
export function isFatal(error: RaftError, phase: Phase): boolean {
  // Corruption is permanent, whatever else has failed.
  if (error.code === "ERR_STORAGE_CORRUPT") return true;
  if (isShortage(error)) return false;
  // A state machine that cannot apply a committed command still cannot after a restart.
  if (phase === "up") return error.code === "ERR_MACHINE_MODULE";
  return FATAL.has(error.code) || (error.code === "ERR_STORAGE_FAILED" && isPermanent(error));
}
