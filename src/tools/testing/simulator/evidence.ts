import { isDeepStrictEqual } from "node:util";
import type { noCalls } from "./call-counts.ts";

/**
 * Tells whether a run has shown anything of a machine's state. Replicas whose snapshots drop the whole state agree in
 * their snapshots, so only results, answers and the workload's own checks can expose them. An outcome that never changes
 * shows nothing.
 */
export class Evidence {
  readonly #first = new Map<"command" | "query", unknown>();
  #hasVaried = false;

  /** Takes what a call has returned to its client. */
  note(kind: "command" | "query", output: unknown): void {
    this.#hasVaried ||= !isDeepStrictEqual(this.#first.getOrInsert(kind, output), output);
  }

  /** @param isSolo whether the run was a solo run, which does not call `check`. */
  showsState(
    { commands, queries }: ReturnType<typeof noCalls>,
    { invariant, check }: { invariant?: unknown; check?: unknown },
    isSolo: boolean,
  ): boolean {
    const isInspected = typeof invariant === "function" || (!isSolo && typeof check === "function");
    const throwsAtTimes = [commands, queries].some(({ succeeded, errors }) => errors.length + Math.sign(succeeded) > 1);
    return isInspected || throwsAtTimes || this.#hasVaried;
  }
}
