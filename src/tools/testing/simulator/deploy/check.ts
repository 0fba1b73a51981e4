import { headlineOf } from "../../../../base/errors/thrown.ts";
import type { Applied } from "../../../../machine/apply.ts";
import { type Entry, runAt, watchSteps } from "../../../../machine/clock/command-clock.ts";
import { type Declaration, declarationOf } from "../../../../machine/release/versions.ts";
import { reviewSnapshot } from "../../../../machine/state-field/review.ts";
import type { AnyStateMachine, StateMachine } from "../../../../machine/state-machine.ts";
import type { Mismatch } from "../../difference.ts";
import { KEEP_OUTCOME } from "../../replayed-outcome.ts";
import { describeInput, explainMismatch, mismatchOf, type Outcome, outcomeFrom } from "../checks/outcome.ts";
import { type LoggedCommand, Replay } from "../checks/replay.ts";
import { checkSameSuccess } from "../checks/replayed.ts";
import { checkRestores } from "../checks/restores.ts";
import { compareImages, type StateImage } from "../checks/state-image.ts";
import { Violation } from "../checks/violation.ts";
import { checkInvariant } from "../checks/workload-check.ts";
import { Pulse } from "../pulse.ts";
import type { Workload } from "../workload.ts";
import { refusalOn, refusedAfterStop } from "./admission.ts";
import { type Handover, originOf } from "./handover.ts";
import { NO_STATE, type OldState, oldStatesOf } from "./old-states.ts";

/*
 * The old machine normally applies its last commands before a deploy. A restored backup lacks its code, so a new machine
 * with `appliesSince` then loads a snapshot of any entry, and applies the old commands after it. All these ways must lead
 * to one state:
 *
 *     old machine   1 ── 2 ── 3 ── 4          the state that clients have seen
 *                        │         │ restore
 *     new machine        2 ── 3 ── 4 ── migrate
 *
 * A replayed command must succeed or throw as it did. Its result is not compared, since a deploy may change the shape.
 */

/** How much later than the first a second peer starts. */
const LATER_MS = 1_234;

const WHEN = "Where the old code is not kept, as in a restored backup,";
const PEERS_DIFFER = `${WHEN} each peer replays old commands from its own snapshot, and then differs from the others.`;
const EFFECT_CHANGES = `${WHEN} the peers replay old commands, which then lose the effect that clients have seen.`;
const UNCOMPARED =
  "the states after the deploy were never compared, since two snapshots of one state differ, as encrypted ones do. " +
  "Only results and answers were. To compare the states, simulate with options under which snapshot() repeats";
const NONDETERMINISM = {
  durable:
    "migrate() may depend only on the state, and on its own clock and random numbers. Neither module variables nor " +
    "what opened() has drawn are the same on each peer.",
  inMemory:
    "Each peer restores at its own time, and with its own random numbers. So restore() must derive what an old " +
    "snapshot lacks from that snapshot alone.",
};

/** A state machine with its workload. */
export interface SimulatedRelease {
  readonly createMachine: () => AnyStateMachine;
  readonly workload: Workload;
}

/** The machines before and after a deploy. */
export interface SimulatedDeploy {
  readonly old: SimulatedRelease;
  readonly next: SimulatedRelease;
}

/** A deploy after these commands of the old machine. */
export interface Deploy extends SimulatedDeploy {
  readonly commands: readonly LoggedCommand[];
  /** The new machine's first entry. */
  readonly mark: Entry;
  /** See `CheckedMachines`. */
  readonly compareResults?: boolean | undefined;
}

/** The ways on which the new machine may take over. All lead to the same state. */
export interface Handovers {
  /** After the old machine has applied all its commands, and has stopped cleanly. */
  readonly afterStop: Handover;
  /** After a restore that leaves all commands to the new machine. Undefined if such a start is refused. */
  readonly afterRestore: Handover | undefined;
  /** What the check has had to leave out. */
  readonly warnings: readonly string[];
}

/**
 * Checks that the new machine takes over the old one's state, and reaches the same one by any replay that a start admits.
 * @param checksRestores whether to restore the old snapshot in dozens of ways too, which is costly.
 * @throws Violation
 */
export function checkDeploy(deploy: Deploy, checksRestores: boolean): Handovers {
  const { old, next, commands, mark, compareResults = true } = deploy;
  // Otherwise the steps of a command would be crash points of the peer that applied last.
  watchSteps(() => {});
  const [from, to] = [declarationOf(old.createMachine()), declarationOf(next.createMachine())];
  const [last = NO_STATE, ...earlier] = oldStatesOf(old.createMachine(), commands);
  const refusalFrom = ({ index, chunks }: OldState) => {
    const review = () =>
      reviewSnapshot(next.createMachine(), () => chunks.map((chunk) => new Uint8Array(chunk)), from.version);
    const objections = index > 0 && to.storesState ? Pulse.current.during("restore", index, review) : undefined;
    return refusalOn({ machine: from, stateIndex: index, lastCommand: last.index, objections }, to);
  };
  const refusal = refusalFrom(last);
  if (refusal !== undefined) throw refusedAfterStop(refusal);

  const afterStop: Handover = { oldVersion: from.version, state: last, commands, mark };
  const replays = refusalFrom(NO_STATE) === undefined;
  const comparison = new Comparison(next, to, afterStop);
  comparison.checkSecondPeer();
  if (replays) for (const state of earlier) comparison.checkReplayFrom(state, compareResults);
  if (last !== NO_STATE) {
    checkFirstInvariant(next, afterStop);
    if (checksRestores && !to.isDurable) checkOldSnapshot(next, afterStop, earlier.at(-2) ?? last);
  }
  // The peers of a machine with `state` take one way together, so two ways may leave its items in different orders.
  const afterRestore = replays ? { ...afterStop, state: to.storesState ? last : NO_STATE } : undefined;
  return { afterStop, afterRestore, warnings: comparison.warnings };
}

function takeOver({ createMachine }: SimulatedRelease, handover: Handover): Replay {
  return new Replay(createMachine(), [], originOf(handover));
}

/** @throws Violation if the snapshot fails. */
function imageOf(taken: Replay, { state }: Handover): StateImage {
  try {
    return taken.image();
  } catch (error) {
    const old = state === NO_STATE ? "commands" : `state of entry ${state.index}`;
    const problem = `the new machine cannot take a snapshot after it has taken over the old machine's ${old}`;
    throw new Violation("no crash of the code", `${problem}: ${headlineOf(error)}`);
  }
}

/** Compares the state after other handovers with that after a clean stop. */
class Comparison {
  readonly #next: SimulatedRelease;
  readonly #declaration: Declaration;
  readonly #afterStop: Handover;
  /** Undefined if snapshots tell nothing: they differ each time, as encrypted ones do. */
  readonly #expected: StateImage | undefined;

  constructor(next: SimulatedRelease, declaration: Declaration, afterStop: Handover) {
    this.#next = next;
    this.#declaration = declaration;
    this.#afterStop = afterStop;
    const taken = takeOver(next, afterStop);
    const image = imageOf(taken, afterStop);
    this.#expected = this.#compare(image, imageOf(taken, afterStop)) === undefined ? image : undefined;
  }

  get warnings(): string[] {
    return this.#expected === undefined ? [UNCOMPARED] : [];
  }

  /** @throws Violation unless a peer that starts later gets the same state from the same store. */
  checkSecondPeer(): void {
    const { mark, state } = this.#afterStop;
    const mismatch = this.#mismatchAfter({ ...this.#afterStop, startsAt: { index: -2, time: mark.time + LATER_MS } });
    if (mismatch === undefined) return;
    const headline = `two peers differ after ${this.#taking} the old machine's state of entry ${state.index}`;
    const cause = NONDETERMINISM[this.#declaration.isDurable ? "durable" : "inMemory"];
    throw new Violation("equal state after a deploy", explainMismatch(headline, ["one", "the other"], mismatch, cause));
  }

  /**
   * @param comparesResults whether each command must succeed or throw as it did.
   * @throws Violation unless a peer that starts from an earlier state, and replays the rest, gets the same state.
   */
  checkReplayFrom(state: OldState, comparesResults: boolean): void {
    let evidence: string | undefined;
    const onReplayed = (logged: LoggedCommand, applied: Applied) => {
      const outcome = outcomeFrom(applied);
      if (comparesResults) checkSameSuccess(logged, outcome, KEEP_OUTCOME);
      evidence ??= describeOtherResult(logged, outcome);
    };
    const mismatch = this.#mismatchAfter({ ...this.#afterStop, state, onReplayed });
    if (mismatch === undefined) return;
    const replayed = state === NO_STATE ? "the old commands" : `the old commands after entry ${state.index}`;
    const headline = `replaying ${replayed} gives another state than ${this.#taking} the old machine's state`;
    const names = ["after the replay, it", `after ${this.#taking}, it`] as const;
    const effect = this.#declaration.storesState ? EFFECT_CHANGES : PEERS_DIFFER;
    const cause = [...(evidence === undefined ? [] : [evidence]), effect, this.#adviceFor(state)].join("\n  ");
    throw new Violation("equal state after a deploy", explainMismatch(headline, names, mismatch, cause));
  }

  get #taking(): string {
    const { isDurable, canMigrate, version } = this.#declaration;
    if (canMigrate && version > this.#afterStop.oldVersion) return "migrating";
    return isDurable ? "opening" : "restoring";
  }

  #adviceFor(state: OldState): string {
    const { oldVersion } = this.#afterStop;
    const { version, isDurable, storesState } = this.#declaration;
    if (version === oldVersion) {
      return `Both machines have version ${version} and the same file, so a start cannot see that the rules have changed. Raise version.`;
    }
    const loading = storesState ? "migrate()" : "restore()";
    const conversion = state === NO_STATE ? `the initial state and ${loading}` : loading;
    const rule = isDurable
      ? "must write what the old machine wrote, since it runs before migrate()"
      : `must keep the old rules, and agree with ${conversion} on what is new`;
    return `If context.version is ${oldVersion}, apply() ${rule}. Or remove appliesSince, so that such a start is refused.`;
  }

  #mismatchAfter(handover: Handover): Mismatch | undefined {
    // The handover must not throw, even if there is nothing to compare.
    const image = imageOf(takeOver(this.#next, handover), handover);
    return this.#expected ? this.#compare(image, this.#expected) : undefined;
  }

  #compare(one: StateImage, other: StateImage): Mismatch | undefined {
    const createMachine = () => this.#next.createMachine() as StateMachine;
    return compareImages(one, other, { isOrdered: false, createMachine });
  }
}

function describeOtherResult({ command, context, outcome }: LoggedCommand, replayed: Outcome): string | undefined {
  const mismatch = mismatchOf(outcome, replayed);
  const call = `The command ${describeInput(command)} of entry ${context.index}`;
  return mismatch && `${call} ${mismatch.one} in the old machine, and ${mismatch.other} in the replay.`;
}

/** An invariant holds at the time of the last command, and may not once time has passed. So the deploy takes none here. */
function checkFirstInvariant(next: SimulatedRelease, afterStop: Handover): void {
  const mark = { index: afterStop.mark.index, time: afterStop.state.time };
  const taken = takeOver(next, { ...afterStop, mark });
  checkInvariant(next.workload, {
    inner: taken.inner,
    who: "the new machine before its first command",
    lastIndex: afterStop.state.index,
    inspect: (code) => runAt(mark, code),
    query: (query) => taken.query(query),
  });
}

/** After a deploy, a follower that lags may get its leader's snapshot in the old format. */
function checkOldSnapshot(next: SimulatedRelease, afterStop: Handover, lagging: OldState): void {
  const { chunks: written, index } = afterStop.state;
  checkRestores({
    written,
    index,
    createMachine: () => next.createMachine() as StateMachine,
    createLagging: () => takeOver(next, { ...afterStop, state: lagging, commands: [] }).inner as StateMachine,
  });
}
