import { RaftError } from "../../base/errors/errors.ts";
import { isHashOf } from "../../machine/release/code-hash.ts";
import type { Declaration } from "../../machine/release/versions.ts";
import { majority } from "../../raft/quorum.ts";
import { ACCEPT_NEW_CODE, IN_DEVELOPMENT, OTHER_CODE_ADVICE } from "./advice.ts";
import { type Obstacle, withObstacle } from "./obstacle.ts";
import { type Replayed, replayedFrom, type StoredVersions } from "./version-check.ts";

/*
 * Decides, before a start changes anything, whether it would replay commands that other code has accepted under the same
 * version. `context.version` cannot tell those from new ones, so they could get another meaning.
 *
 * Commands without a hash are not checked. Nor are those before a mark with which this code has accepted other code.
 */

/** A store that would replay commands of other code. */
export interface OtherCode {
  readonly store: StoredVersions;
  /** The `hashOfCode` of the last of those commands. */
  readonly code: string;
}

/**
 * Checks the stores of one cluster.
 * @param voters the number of voters, including those whose stores are missing.
 * @param obstacle see `Release`.
 * @returns the stores that the start must leave out. The others have a majority.
 * @throws RaftError `ERR_MACHINE_MODULE`, which says how to go on.
 */
export function checkCode(
  machine: Declaration,
  stores: readonly StoredVersions[],
  voters: number,
  obstacle?: Obstacle,
): OtherCode[] {
  const found = findOtherCode(machine, stores);
  const rest = stores.filter((store) => store.catchesUp && !found.some((other) => other.store === store));
  const [first] = found;
  if (first === undefined || rest.length >= majority(voters)) return found;
  throw otherCodeError(describe(machine, first), obstacle);
}

/** The refusal of a start that would replay commands of other code. */
export function otherCodeError(problem: string, obstacle: Obstacle | undefined): RaftError {
  const advice = obstacle?.kind === "failed" ? ACCEPT_NEW_CODE : OTHER_CODE_ADVICE;
  const message = `${withObstacle(problem, obstacle)}. ${advice}. ${IN_DEVELOPMENT}. Nothing was changed`;
  return new RaftError("ERR_MACHINE_MODULE", message);
}

/** The stores without which no command of other code is replayed. */
export function findOtherCode(machine: Declaration, stores: readonly StoredVersions[]): OtherCode[] {
  const accepted = lastAcceptance(machine, stores);
  const isOther = ({ version, code = machine.code, lastCommand }: Replayed) =>
    version === machine.version && !isHashOf(code, machine.code) && lastCommand > accepted;
  const find = (store: StoredVersions, logs: readonly StoredVersions[]): OtherCode[] => {
    // Only an empty learner is sure to get a snapshot instead of the entries that it lacks.
    const catchesUp = store.catchesUp || store.state !== undefined || store.runs.length > 1;
    const replayed = logs.flatMap((log) => replayedFrom(log, [{ ...store, catchesUp }], machine.version));
    const code = replayed.findLast(isOther)?.code;
    return code === undefined ? [] : [{ store, code }];
  };
  const inOwnLog = stores.flatMap((store) => find(store, [store]));
  // A store that is left out sends nobody its entries.
  const rest = stores.filter((store) => !inOwnLog.some((other) => other.store === store));
  return [...inOwnLog, ...rest.flatMap((store) => find(store, rest))];
}

/** The error of a peer that is left out. Its code is one for which `repair` replaces the peer. */
export function leftOutError(machine: Declaration, other: OtherCode): RaftError {
  const message = `${describe(machine, other)}. The other peers have nothing of that code to replay. Replace this peer`;
  return new RaftError("ERR_DIVERGED", message);
}

/** The index of the last mark with which this code has accepted the commands before it. 0 if there is none. */
export function lastAcceptance({ version, code }: Declaration, stores: readonly StoredVersions[]): number {
  const accepting = stores
    .flatMap(({ runs }) => runs)
    .filter(
      ({ mark }) => typeof mark === "object" && mark.accepts && mark.version === version && isHashOf(mark.code, code),
    );
  return accepting.reduce((last, { index }) => Math.max(last, index), 0);
}

function describe(machine: Declaration, { store, code }: OtherCode): string {
  return (
    `${whatHasChanged(code, machine.code)}, but its version is still ${machine.version}, and ${store.name} has commands ` +
    "of the previous code to replay"
  );
}

/** Compares two results of `hashOfCode`. It names the imports only if nothing else has changed. */
function whatHasChanged(before: string, now: string): string {
  const [[oldSource, oldOptions], [source, options]] = [before.split("-"), now.split("-")];
  if (oldSource === source && oldOptions === options) return "a file that the state machine imports has changed";
  if (oldSource === source) return "the options of the state machine have changed";
  if (oldOptions === options) return "the file of the state machine has changed";
  return "the file and the options of the state machine have changed";
}
