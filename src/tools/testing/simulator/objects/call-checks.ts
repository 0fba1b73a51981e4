import { hasThrown } from "../../../../services/object/runner/invoke.ts";
import type { Outcome } from "../../../../services/object/runner/runner.ts";
import type { Version } from "../../../../services/object/store/protocol.ts";
import type { OperationOutcome } from "../../history.ts";
import { expectThat } from "../checks/violation.ts";
import type { Ledger } from "./ledger.ts";

/** One execution of a method. After a conflict, a call is executed again. */
export interface Execution {
  /** The version that the executor had when the batch began. */
  readonly base: Version;
  /** Whether the batch has changed anything, unless this is a read that has used none of that. */
  readonly isWrite: boolean;
  /** False if the outcome is the stored result of its idempotency key. */
  readonly hasRun: boolean;
  /** The id of the batch's commit, once a command of it was proposed. */
  commit: Version | undefined;
  readonly outcome: Outcome;
}

/** A call, with the trace of its executions in its app. */
export interface TracedCall {
  readonly method: string;
  /** The id of its app. */
  readonly app: string;
  /** Whether the method is listed in `reads`. */
  readonly isRead: boolean;
  readonly idempotencyKey: string | undefined;
  /** The call must see the version at this position, or a later one. */
  readonly floor: number;
  readonly executions: Execution[];
}

/** Checks calls against the order of the object's versions. This needs no knowledge of what the methods do. */
export class CallChecks {
  readonly #ledger: Ledger;
  /** By app, the position of the latest version that an answered call has seen. */
  readonly #seenBy = new Map<string, number>();
  readonly #writes: { readonly call: TracedCall; readonly outcome: OperationOutcome }[] = [];

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /**
   * The floor of a call that begins now: the latest version. A local read may be stale, but is monotonic within its
   * app.
   */
  floorOf(app: string, isLocal: boolean): number {
    return isLocal ? (this.#seenBy.get(app) ?? 0) : (this.#ledger.positionOf(this.#ledger.latest) ?? 0);
  }

  /** A call has ended. With `ok`, it has the result or the error of its last execution. @throws Violation */
  ended(call: TracedCall, outcome: OperationOutcome): void {
    if (!call.isRead) this.#writes.push({ call, outcome });
    if (outcome !== "ok") return;
    const execution = call.executions.at(-1);
    expectThat(execution !== undefined, "replies are true", () => `${nameOf(call)} is answered, but has never run`);
    const base = this.#ledger.positionOf(execution.base);
    const { isWrite, commit } = execution;
    const seen = isWrite ? (commit === undefined ? undefined : this.#ledger.positionOf(commit)) : base;
    expectThat(base !== undefined && seen !== undefined, "replies are true", () => {
      return `${nameOf(call)} is answered with a state that is not committed`;
    });
    expectThat(!isWrite || seen === base + 1, "linearizability", () => {
      return `${nameOf(call)} has run on version ${base} of the object, but is committed as version ${seen}`;
    });
    expectThat(base >= call.floor, "real-time order", () => {
      return `${nameOf(call)} has run on version ${base} of the object, but began after version ${call.floor} was committed`;
    });
    this.#seenBy.set(call.app, Math.max(this.floorOf(call.app, true), seen));
  }

  /**
   * Checks at the end of a run that no call is committed twice, and none that was reported as not applied; and that an
   * idempotency key takes effect once.
   */
  checkCommits(): void {
    const keys = new Set<string>();
    for (const { call, outcome } of this.#writes) {
      const committed = call.executions.filter(({ commit }) => commit && this.#ledger.positionOf(commit));
      const { length } = committed;
      const { idempotencyKey: key } = call;
      if (key !== undefined && committed.some((execution) => execution.hasRun && !hasThrown(execution.outcome))) {
        expectThat(!keys.has(key), "each call once", () => `${nameOf(call)} takes effect twice with the key ${key}`);
        keys.add(key);
      }
      expectThat(length <= 1, "each call once", () => `${nameOf(call)} is committed ${length} times`);
      expectThat(length === 0 || outcome !== "failed", "replies are true", () => {
        return `${nameOf(call)} has failed as not applied, but is committed`;
      });
    }
  }
}

function nameOf({ app, method }: TracedCall): string {
  return `${app}: ${method}()`;
}
