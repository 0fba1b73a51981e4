import { isMajorityOf } from "../reference/configuration.ts";
import { expectThat } from "./checks/violation.ts";
import { Draw } from "./draw.ts";
import { CHANNEL_MS } from "./sim-app.ts";
import type { World } from "./world.ts";

/** How long a healthy cluster may take to fall asleep, or to answer a call, in multiples of the longest election timeout. */
const LIMIT_TIMEOUTS = 400;

/**
 * Checks quiescence at the end of a run, when all peers are healed and the clients have stopped. The cluster must fall
 * asleep. Then its leader hangs, and a call is made. A follower must campaign at most one election timeout later than
 * if it had been awake, and the call must be answered.
 */
export function checkSleep(world: World): void {
  const { plan, queue } = world;
  const draw = new Draw(plan.seed, "sleep");
  const timeoutMs = plan.electionMs[1] / (1 - plan.maxClockDrift);
  const limitMs = LIMIT_TIMEOUTS * timeoutMs;
  const running = () => world.members.filter(({ isUp }) => isUp);
  const { session } = world.startApp({ draw, retryMs: plan.retryMs, drop: 0, stalls: 0 });
  // The supervisor stops removed peers. Their pre-votes would keep waking the others.
  for (const peer of world.peers) if (!world.members.includes(peer)) peer.giveUp();

  const isAsleep = () => running().every(({ process }) => process?.raft.isQuiescent);
  world.run(queue.now + limitMs, isAsleep);
  expectThat(isAsleep(), "sleeps when idle", () => `the cluster is idle and healthy, but awake after ${limitMs} ms`);
  const isRelaxed = () => running().every(({ process }) => process?.raft.electionMs[1] === plan.electionMs[1]);
  if (!isRelaxed()) world.run(queue.now + limitMs, () => isRelaxed() && isAsleep());
  expectThat(isRelaxed(), "liveness", () => `the election timeout is still lengthened after ${limitMs} ms of sleep`);
  // The leader hangs while the followers' reports are still on their way to the clients, or long afterwards.
  world.run(queue.now + draw.pick([0, draw.between([0, 30 * timeoutMs])]));

  const { leader } = world;
  const followers = running().filter((peer) => peer !== leader);
  const ids = followers.map(({ id }) => id);
  if (leader === undefined || !isMajorityOf(world.checker.commits.configurationAt(), ids)) return;
  leader.isPaused = true;
  let isAnswered = false;
  world.clients.callOnce(session, draw.pick(["command", "query"] as const), limitMs, () => {
    isAnswered = true;
  });
  const withinMs = 2 * timeoutMs + 2 * (CHANNEL_MS[1] + plan.wakeMs[1] + plan.saveMs[1]);
  const isNoticed = () => isAnswered || followers.some(({ process }) => process?.raft.role !== "follower");
  const calledAt = queue.now;
  // A delayed packet of the leader restarts its receiver's election timer.
  const deadline = () => Math.max(calledAt, world.network.arrivedAt[leader.position] ?? 0) + withinMs;
  while (!isNoticed() && queue.now < deadline()) world.run(deadline(), isNoticed);
  const problem = `${leader.id} hangs, and nobody campaigns ${withinMs} ms after a call`;
  expectThat(isNoticed(), "wakes for a call", () => problem);
  world.run(queue.now + limitMs, () => isAnswered);
  expectThat(isAnswered, "wakes for a call", () => `${leader.id} hangs, and a call is unanswered after ${limitMs} ms`);
  leader.resume();
}
