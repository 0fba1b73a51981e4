import { messageOf } from "../../../../base/errors/thrown.ts";
import { Failure } from "../failure.ts";
import type { Sandbox } from "../sandbox.ts";
import type { Loaded } from "../trial.ts";
import { Clerks, type Trip } from "./clerks.ts";
import { checkCommits, checkHistory } from "./history.ts";
import { failureOf, nameOf, type Operation } from "./operation.ts";
import { RULES } from "./rules.ts";
import { type Beneath, type ClassesFor, Servers, type ServiceClasses } from "./servers.ts";
import { explainCalls } from "./stalled.ts";

/** How long an operation may take while a majority is connected. */
const PATIENCE_MS = 30_000;
const LOOK_MS = 1_000;
/** How often a long log gets another operation and a calm second. */
const TRIMS = 4;

/** A student's servers and clerks in a sandbox, with the checks that the lab's tests and the searches share. */
export class ServiceRun {
  readonly servers: Servers;
  readonly clerks: Clerks;
  /** Operations must end within a limit from this time on. */
  calmSince = 0;
  /** Finds the fault in the student's Raft, if it is there, when an operation does not end. */
  blameStall: (operation?: Operation) => Failure | undefined = () => undefined;
  readonly #sandbox: Sandbox;

  /** Each start of a server, and each clerk, gets a load of its own. Without `reloadService` they share one. */
  constructor(
    sandbox: Sandbox,
    { service, reloadService }: Loaded,
    beneath: Beneath,
    maxRaftState: number | undefined,
    route: (clerk: number, server: number) => Trip,
  ) {
    this.#sandbox = sandbox;
    const classesFor: ClassesFor = async (actor) => {
      const loading = reloadService && sandbox.whileTimeStands(() => reloadService(actor));
      const own = await loading?.catch((error: unknown) => {
        sandbox.fail(new Failure(`${actor.owner.subject} cannot load the file: ${messageOf(error)}`, actor.owner));
      });
      return (own ?? service) as ServiceClasses;
    };
    this.servers = new Servers(sandbox, classesFor, beneath, maxRaftState);
    this.clerks = new Clerks(sandbox, classesFor, this.servers, route);
    const look = () => {
      const [oldest] = this.clerks.open;
      if (oldest !== undefined && sandbox.now - Math.max(oldest.began.at, this.calmSince) >= PATIENCE_MS) {
        sandbox.fail(
          this.stalled(oldest, `never ended, although it had ${PATIENCE_MS / 1_000} seconds with a majority connected`),
        );
      }
      sandbox.after(LOOK_MS, look);
    };
    sandbox.after(LOOK_MS, look);
  }

  /** The failure for an operation that has not ended. @param did such as "never ended". */
  stalled(operation: Operation, did: string): Failure {
    const { lines, server } = explainCalls(this.#sandbox, operation);
    const headline = `${nameOf(operation)} ${did}.`;
    return this.blameStall(operation) ?? failureOf(RULES.ends, [headline, ...lines], [operation], server);
  }

  /**
   * Entries that are not committed cannot be trimmed, so a long log first gets an operation, which commits or removes them.
   * @throws Failure if the saved state of a peer stays above `maxBytes`.
   */
  async expectShortLogs(maxBytes: number, operate: () => Promise<unknown>): Promise<void> {
    const { servers } = this;
    const peers = Array.from({ length: this.#sandbox.peers }, (_, peer) => peer);
    for (let trims = 0; ; trims++) {
      const peer = peers.find((one) => servers.beneath.stateBytes(one) > maxBytes);
      if (peer === undefined) return;
      if (trims === TRIMS) throw this.#longLog(peer, maxBytes);
      await operate();
      await this.#sandbox.sleep(1_000);
    }
  }

  #longLog(peer: number, maxBytes: number): Failure {
    const { beneath, log } = this.servers;
    const { applied, covered } = this.servers.progressOf(peer);
    const size = `is too large: Raft's state has ${beneath.stateBytes(peer)} bytes, but the limit is ${maxBytes}.`;
    const snapshot = covered === 0 ? "has taken no snapshot" : `its last snapshot is at index ${covered}`;
    const progress = `The server has applied index ${applied}, and ${snapshot}.`;
    // The server cannot trim more than it has applied.
    if (JSON.stringify(log.slice(covered, applied)).length + 100 * (applied - covered) > maxBytes / 2) {
      return failureOf(RULES.shortLog, [`Server ${peer}'s log ${size}`, progress], [], peer);
    }
    const rule = "§7: a snapshot replaces the entries that it covers, also in the saved state";
    return new Failure(`Peer ${peer}'s log ${size}\n${progress}`, { rule, peer });
  }

  /**
   * Checks the history of a run that is over. A wrong result comes before any other failure, and ends the events.
   * @returns the run's first failure.
   */
  async judge(failure: Failure | undefined): Promise<Failure | undefined> {
    if (failure?.isEndless || failure?.file === "raft") return failure;
    const { events } = this.#sandbox;
    const { history } = this.clerks;
    const checked = await checkHistory(history, events, this.servers.restorations);
    if (checked === "undecided") this.#sandbox.spoiltBy = "the history is too hard to decide";
    const wrongGet = checked === "undecided" ? undefined : checked;
    const wrong = wrongGet ?? (failure === undefined ? checkCommits(history) : undefined);
    if (wrong === undefined) return failure;
    events.length = wrong.position + 1;
    return wrong.failure;
  }
}
