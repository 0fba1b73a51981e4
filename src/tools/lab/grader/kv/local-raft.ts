import type { Solution } from "../../../testing/lab-solution.ts";
import type { Sandbox } from "../sandbox.ts";

/** What such a peer saves beside its snapshot. */
export const NO_STATE = new Uint8Array();

/** A peer of the tester's own. It reaches the others and keeps its log without the sandbox, which holds only its snapshot. */
export abstract class LocalRaft implements Solution {
  #reported: ReturnType<Solution["getState"]> | undefined;

  abstract getState(): ReturnType<Solution["getState"]>;
  abstract start(command: unknown): ReturnType<Solution["start"]>;
  abstract snapshot(index: number, data: Uint8Array): void;

  /** Lets the sandbox record a change of the term or the role. */
  report(sandbox: Sandbox, me: number): void {
    const state = this.getState();
    if (state.term === this.#reported?.term && state.isLeader === this.#reported.isLeader) return;
    this.#reported = state;
    sandbox.stateOf(me);
  }

  readonly requestVote = unused;
  readonly appendEntries = unused;
  readonly installSnapshot = unused;
}

function unused(): never {
  throw new Error("This peer gets no requests from the sandbox.");
}
