import { membersOf } from "../../../raft/configurations.ts";
import type { Configuration } from "../../../raft/entry.ts";
import type { MembershipChange } from "../../../raft/membership.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { Appended } from "../../../raft/raft.ts";
import { isMajorityOf } from "../reference/configuration.ts";
import type { Checker } from "./checks/checker.ts";
import type { FaultEnvironment } from "./compound-faults.ts";
import type { ChangeStep, Fault } from "./faults.ts";
import type { Process } from "./process.ts";
import type { SimPeer } from "./sim-peer.ts";

/** The delay before a request is retried. It is short, so that requests reach leaders that were just elected. */
const RETRY_MS = [1, 20] as const;
/** How long after a request a power loss may come. */
const POWER_LOSS_MS = 20;

/** Changes the membership and transfers the leadership, and tracks which configurations may still take effect. */
export class Operator {
  readonly #checker: Checker;
  /** All changes that leaders have appended. */
  readonly #changes: (Appended & { readonly configuration: Configuration })[] = [];
  #isStopped = false;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** The last committed configuration, and then those that may still be committed. */
  get configurations(): readonly [Configuration, ...Configuration[]] {
    const { commits } = this.#checker;
    const lastTerm = commits.termOf(commits.lastIndex) ?? 0;
    const open = this.#changes.filter(({ lastIndex, term }) => lastIndex > commits.lastIndex && term >= lastTerm);
    return [commits.configurationAt(), ...open.map(({ configuration }) => configuration)];
  }

  /** Makes no more requests, and withdraws those that wait in inboxes. */
  stop(): void {
    this.#isStopped = true;
  }

  change(environment: FaultEnvironment, fault: Fault<"change">): void {
    const steps = [...fault.steps];
    this.#repeat(
      environment,
      fault.tryMs,
      () => steps.length === 0,
      (leader, process) => {
        for (let [step] = steps; step !== undefined; [step] = steps) {
          const change = choose(environment, process, step, fault.isCareless);
          if (change === undefined || !this.#request(process, change)) return;
          steps.shift();
          if (steps.length === 0) befall(environment, leader, change.peer, fault);
        }
      },
    );
  }

  transfer(environment: FaultEnvironment, { isNamed, tryMs, lateMs, deafMs }: Fault<"transfer">): void {
    const { peers, network, clients, queue, draw, later } = environment;
    let hasBegun = false;
    this.#repeat(
      environment,
      tryMs,
      () => hasBegun,
      (leader, { driver, raft }) => {
        if (driver.transferLeadership(isNamed ? draw.shuffled(peers)[0]?.id : undefined) !== undefined) return;
        const target = peers.find(({ id }) => id === raft.transferTarget);
        if (target === undefined) return;
        hasBegun = true;
        later(lateMs, network.delayTo(target.position, lateMs));
        // Without further commands, the target's log is still up to date when the TimeoutNow arrives.
        if (deafMs > 0) clients.onlyQueriesUntil = queue.now + lateMs;
        if (deafMs > 0) later(lateMs + deafMs, network.block([[target.position, leader.position]]));
      },
    );
  }

  /** Repeatedly schedules `order` for each leader's next loop iteration, until `isDone` or for `forMs`. */
  #repeat(
    environment: FaultEnvironment,
    forMs: number,
    isDone: () => boolean,
    order: (leader: SimPeer, process: Process) => void,
  ): void {
    const { peers, queue, draw } = environment;
    const isOver = () => this.#isStopped || isDone();
    if (isOver() || forMs < 0) return;
    for (const peer of peers) {
      const { process } = peer;
      if (process?.raft.role !== "leader") continue;
      process.takeOrder(() => isOver() || order(peer, process));
      peer.notify(process);
    }
    const pauseMs = draw.between(RETRY_MS);
    queue.add(queue.now + pauseMs, () => this.#repeat(environment, forMs - pauseMs, isDone, order));
  }

  /** @returns whether the change was appended. */
  #request(process: Process, change: MembershipChange): boolean {
    const { configuration, commitIndex } = process.raft;
    const appended = process.driver.changeMembership(change);
    if (typeof appended === "string") return false;
    this.#checker.changed(process, { configuration, commitIndex });
    this.#changes.push({ ...appended, configuration: process.raft.configuration });
    return true;
  }
}

/** The request for a step. Undefined if no peer suits it, or if it would leave no majority of undamaged disks. */
function choose(
  { peers, draw }: FaultEnvironment,
  { id, raft }: Process,
  step: ChangeStep,
  isCareless: boolean,
): MembershipChange | undefined {
  const { voters, learners = [], removed = [] } = raft.configuration;
  const members = membersOf(raft.configuration);
  const all = peers.map((peer) => peer.id);
  const suitable: Readonly<Record<ChangeStep, readonly PeerId[]>> = {
    add: all.filter((peer) => !members.includes(peer) && !removed.includes(peer)),
    promote: learners,
    remove: members,
    "remove leader": [id],
  };
  const [peer] = draw.shuffled(isCareless ? all : suitable[step]);
  if (peer === undefined) return undefined;
  const type = step === "remove leader" ? "remove" : step;
  const next = { add: voters, promote: [...voters, peer], remove: voters.filter((voter) => voter !== peer) }[type];
  const sound = peers.filter(({ isDamaged }) => !isDamaged).map((each) => each.id);
  // Removing the last voter is requested anyway: the leader must refuse it.
  return next.length === 0 || isMajorityOf({ voters: next }, sound) ? { type, peer } : undefined;
}

/** See `Mishap`. Called during the leader's loop iteration, before it sends or saves the change that concerns `member`. */
function befall(
  { peers, network, draw, later }: FaultEnvironment,
  leader: SimPeer,
  member: PeerId,
  { mishap, forMs }: Fault<"change">,
): void {
  switch (mishap) {
    case "unsaved":
      leader.downMs = forMs;
      leader.arm({ point: "before save: entries", role: "leader", skip: 0 });
      return;
    case "cut off": {
      const voters = leader.process?.raft.configuration.voters ?? [];
      for (const { id, position } of peers) {
        if (id === leader.id || id === member || !voters.includes(id)) continue;
        later(forMs, network.cut("one", [leader.position, position]));
      }
      return;
    }
    case "power loss":
      later(draw.skewed([0, POWER_LOSS_MS]), () => {
        for (const peer of peers) {
          peer.downMs = draw.between([1, forMs]);
          peer.kill();
        }
      });
      return;
    case "snapshots":
      for (const { process } of peers) process?.driver.requestSnapshot();
      return;
    default:
      mishap satisfies undefined;
  }
}
