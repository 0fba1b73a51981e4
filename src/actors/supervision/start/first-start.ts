import { type ErrorData, fromErrorData } from "../../../base/errors/error-data.ts";
import { invariant } from "../../../base/errors/errors.ts";
import { returnAdvice } from "../../../cluster/deploy/version-check.ts";
import { salvageAdvice } from "../../../cluster/directory/advice.ts";
import { describeAbsences } from "../../../cluster/directory/copies.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { RestartSettings } from "../../../cluster/threads/restarter.ts";
import { compareLogs } from "../../../raft/log-end.ts";
import type { PeerId } from "../../../raft/message.ts";
import { isQuorum } from "../../../raft/quorum.ts";
import type { ConfigurationReport } from "../../shared/protocol.ts";

/** How many times a peer may die during the first start if the restart policy sets no limit. */
const MAX_DEATHS = 10;

/** Resolves when none of these peers is still starting, or they make no progress. Never rejects. */
type Outwait = (peers: () => readonly PeerId[]) => Promise<void>;

/**
 * Derives the outcome of a cluster's first start from its events.
 *
 * The restart policy counts crashes within a period, and on a slow machine a peer may die too rarely to reach that
 * limit. This class therefore counts all crashes until the peer is up.
 */
export class FirstStart {
  readonly #outcome = Promise.withResolvers<void>();
  /**
   * Resolves once a majority of the voters is up, one of which has a state that is not stale. Rejects with the error of a
   * failed peer once that has become impossible.
   */
  readonly settled = this.#outcome.promise;
  readonly #peers: readonly PeerId[];
  /** What each peer's log says about the members. */
  readonly #reports = new Map<PeerId, ConfigurationReport>();
  readonly #confirm: (() => Promise<readonly PeerId[]>) | undefined;
  #isConfirming = false;
  /** Undefined until they are confirmed. */
  #voters: readonly PeerId[] | undefined;
  /** The peers that have stored a migration. */
  readonly #migrated = new Set<PeerId>();
  /** The wait for the other peers' migrations. */
  #wait: "not begun" | "pending" | "over" = "not begun";
  readonly #outwait: Outwait | undefined;
  readonly #isStale: (peer: PeerId) => boolean;
  #isOver = false;
  /**
   * How many times in a row a peer may die before it is up. One more than the restart policy tolerates, so that the
   * policy can mark it as failed first.
   */
  readonly #maxDeaths: number;
  readonly #up = new Set<PeerId>();
  readonly #failed = new Map<PeerId, ErrorData>();
  /** How many times each peer has died since it was last up. */
  readonly #deaths = new Map<PeerId, number>();

  /**
   * @param peers the recorded peers.
   * @param confirm given if the members may have changed. Then only a leader can tell who the voters are: it is called
   * when the first peer is up, and resolves with them.
   * @param isStale whether a peer is known to await another's state; see cluster/deploy/one-state.ts.
   */
  constructor(
    peers: readonly PeerId[],
    restart: RestartSettings | false,
    confirm?: () => Promise<readonly PeerId[]>,
    outwait?: Outwait,
    isStale: (peer: PeerId) => boolean = () => false,
  ) {
    this.#isStale = isStale;
    this.#voters = confirm === undefined ? peers : undefined;
    this.#outwait = outwait;
    this.#peers = peers;
    this.#confirm = confirm;
    this.#maxDeaths = restart === false ? 0 : 1 + (Number.isFinite(restart.intensity) ? restart.intensity : MAX_DEATHS);
  }

  /** Call this before the peer's `up` event. */
  report(peer: PeerId, report: ConfigurationReport): void {
    if (!this.#isOver) this.#reports.set(peer, report);
  }

  /** Call this when a peer has stored a migration, before its `up` event. */
  onMigrated(peer: PeerId): void {
    this.#migrated.add(peer);
  }

  get hasMigrated(): boolean {
    return this.#migrated.size > 0;
  }

  take(event: EventData): void {
    if (this.#isOver) return;
    switch (event.type) {
      case "up":
        this.#up.add(event.peer);
        this.#failed.delete(event.peer);
        this.#deaths.delete(event.peer);
        break;
      case "given-up":
      case "disk-full":
      case "directory-absent":
        this.#fail(event.peer, event.error);
        break;
      case "wedged":
        this.#fail(
          event.peer,
          event.error ?? failure("ERR_WEDGED", `${event.peer} hangs in native code and cannot be terminated`),
        );
        break;
      case "crash":
        this.#die(event.peer, event.error ?? failure("ERR_PEER_DOWN", `${event.peer} crashed`));
        break;
      case "restart":
        if (event.error !== undefined) this.#die(event.peer, event.error);
        break;
      case "down":
        this.#up.delete(event.peer);
        break;
      default:
        return;
    }
    this.#decide();
  }

  #decide(): void {
    if (this.#isOver) return;
    if (this.#confirm !== undefined && this.#up.size > 0 && !this.#isConfirming) {
      this.#isConfirming = true;
      this.#confirm().then((voters) => {
        this.#voters = voters;
        this.#decide();
      }, this.#outcome.reject);
    }
    if (this.#voters !== undefined && isQuorum(this.#voters, (peer) => this.#up.has(peer))) {
      const sources = this.#voters.filter((peer) => this.#peers.includes(peer) && !this.#isStale(peer));
      if (sources.length === 0 || sources.some((peer) => this.#up.has(peer))) this.#succeedOrWait();
      else this.#refuseIfFailed(sources);
      return;
    }
    const voters = this.#voters ?? this.#latestVoters();
    const isPossible = (peer: PeerId) => this.#peers.includes(peer) && !this.#failed.has(peer);
    if (voters === undefined || isQuorum(voters, isPossible)) return;
    this.#outcome.reject(fromErrorData(withWayBack(this.#refusal(voters), [...this.#migrated], voters)));
  }

  /** The voters that are up are all stale, so they can serve no call without one of these peers. */
  #refuseIfFailed(sources: readonly PeerId[]): void {
    const reasons = sources.flatMap((peer) => this.#failed.get(peer) ?? []);
    const reason = reasons.find((one) => !isLoss(one)) ?? reasons[0];
    if (reason === undefined || reasons.length < sources.length) return;
    const advice = `The other peers need the state of ${sources.join(" or ")}. Remove the cause, and start again`;
    this.#outcome.reject(fromErrorData(withAdvice(reason, advice)));
  }

  /**
   * Why no majority of these voters can start. While a majority of their stores is intact, the reason is one that kept
   * those from starting, since removing it loses nothing. The release's own fault comes first, as it affects them all.
   */
  #refusal(voters: readonly PeerId[]): ErrorData {
    const all = [...this.#failed.values()];
    const reasons = [...this.#failed].flatMap(([peer, reason]) => (voters.includes(peer) ? [reason] : []));
    const isIntact = (peer: PeerId) => this.#peers.includes(peer) && !isLoss(this.#failed.get(peer));
    if (isQuorum(voters, isIntact)) {
      const other = reasons.find((reason) => !isLoss(reason));
      invariant(other !== undefined, () => "a start has failed although a majority can start");
      return reasons.find(({ code }) => code === "ERR_MACHINE_MODULE") ?? withAbsences(other, all);
    }
    const missing = `the voters are ${voters.join(", ")}, but most of them have no store here`;
    const error = withAbsences([...reasons, ...all].find(isLoss) ?? failure("ERR_STORAGE_LOST", missing), all);
    return withAdvice(error, salvageAdvice());
  }

  /**
   * A majority is up. A peer that has not stored its migration would have to repeat it under the next release, so the
   * others get time for that, unless they have died.
   */
  #succeedOrWait(): void {
    if (this.#outwait === undefined || !this.hasMigrated || this.#wait === "over") {
      this.#isOver = true;
      this.#outcome.resolve();
    } else if (this.#wait === "not begun") {
      this.#wait = "pending";
      const others = () => this.#peers.filter((peer) => !this.#failed.has(peer) && !this.#deaths.has(peer));
      void this.#outwait(others).then(() => {
        this.#wait = "over";
        this.#decide();
      });
    }
  }

  /** Undefined while a peer that has not failed may have a later log. */
  #latestVoters(): readonly PeerId[] | undefined {
    if (this.#peers.some((peer) => !this.#reports.has(peer) && !this.#failed.has(peer))) return undefined;
    return latestVoters(this.#reports) ?? this.#peers;
  }

  #die(peer: PeerId, reason: ErrorData): void {
    this.#up.delete(peer);
    const deaths = (this.#deaths.get(peer) ?? 0) + 1;
    this.#deaths.set(peer, deaths);
    if (deaths <= this.#maxDeaths) return;
    const message = `${peer} died ${deaths} times without coming up. Last error: ${reason.message}`;
    this.#fail(peer, deaths === 1 ? reason : { ...failure("ERR_GIVEN_UP", message), cause: reason });
  }

  #fail(peer: PeerId, reason: ErrorData): void {
    this.#up.delete(peer);
    this.#failed.set(peer, reason);
  }
}

/**
 * The voters according to the most up-to-date log of a peer that may campaign. A learner's log may end with a change
 * that no voter has, and that will be overwritten. Undefined if there are no logs.
 */
export function latestVoters(logs: Iterable<readonly [PeerId, ConfigurationReport]>): readonly PeerId[] | undefined {
  const reports = [...logs].sort(([, one], [, other]) => compareLogs(other, one));
  const eligible = reports.find(([peer, { latest, committed }]) =>
    [...latest.voters, ...committed.voters].includes(peer),
  );
  return (eligible ?? reports[0])?.[1].latest.voters;
}

/** If a directory is absent, the message gives all reasons, since bringing back any of them may restore a majority. */
function withAbsences(error: ErrorData, reasons: readonly ErrorData[]): ErrorData {
  if (!reasons.some(({ code }) => code === "ERR_DIRECTORY_ABSENT")) return error;
  const advice =
    "If at most half of the directories are lost, create them again, and pass them to flotilla rebuild after the others";
  return { ...error, message: `${describeAbsences(reasons)}. ${advice}` };
}

/** Whether a peer has failed because its store is lost, damaged or absent. */
function isLoss(reason: ErrorData | undefined): boolean {
  return ["ERR_STORAGE_LOST", "ERR_STORAGE_CORRUPT", "ERR_DIRECTORY_ABSENT"].includes(reason?.code ?? "");
}

/** Adds the way out if a minority has migrated: this release does not start, and the previous one refuses their states. */
function withWayBack(error: ErrorData, migrated: readonly PeerId[], voters: readonly PeerId[]): ErrorData {
  if (migrated.length === 0 || !isQuorum(voters, (peer) => !migrated.includes(peer))) return error;
  const advice = `Remove the cause, and start this release again. ${returnAdvice(migrated, "the previous release")}`;
  return withAdvice(error, advice);
}

function withAdvice(error: ErrorData, advice: string): ErrorData {
  return { ...error, message: `${error.message.replace(/\.$/, "")}. ${advice}` };
}

function failure(code: ErrorData["code"], message: string): ErrorData {
  return { code, message, outcome: "unknown" };
}
