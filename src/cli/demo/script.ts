import type { Peer } from "../../actors/app/peer-handle.ts";
import type { Supervisor } from "../../actors/app/supervisor.ts";
import { RaftError } from "../../base/errors/errors.ts";
import type { Random } from "../../base/random.ts";
import { delay } from "../../timers.ts";

/** The context of a step of the script. */
export interface Stage {
  readonly supervisor: Supervisor;
  readonly random: Random;
  readonly signal: AbortSignal;
  /** Prints what the step does. */
  readonly say: (text: string) => void;
}

/** A step of the script: one kind of fault. */
export interface Step {
  readonly title: string;
  /** Its share of the time, relative to the weights of the other steps. */
  readonly weight: number;
  /** Takes `ms` milliseconds and undoes its fault. Killed peers may still be down then: they restart by themselves. */
  readonly run: (stage: Stage, ms: number) => Promise<void>;
}

const LEADER_KILLS = 4;
const MAX_WAIT_MS = 10_000;
const POLL_MS = 10;

export const STEPS: readonly Step[] = [
  { title: "calm", weight: 1, run: (stage, ms) => wait(stage, ms) },
  {
    title: "the leader's thread is killed",
    weight: 1,
    async run(stage, ms) {
      await killLeader(stage);
      await wait(stage, ms);
    },
  },
  {
    title: "partition: the leader is in the minority",
    weight: 2,
    async run(stage, ms) {
      const { leader, others } = await leaderAndOthers(stage);
      const minority = [leader.id, ...others.slice(0, 1)];
      const majority = others.slice(1);
      await stage.supervisor.faults.partition(minority, majority);
      stage.say(`partition: ${minority.join(" ")} | ${majority.join(" ")}`);
      await wait(stage, ms * 0.7);
      await heal(stage);
      await wait(stage, ms * 0.3);
    },
  },
  {
    title: "one-way partition: the leader can send, but receives nothing",
    weight: 2,
    async run(stage, ms) {
      const { leader, others } = await leaderAndOthers(stage);
      const { faults } = stage.supervisor;
      await Promise.all(others.map((id) => faults.link(id, leader.id, { blocked: true })));
      stage.say(`nothing reaches ${leader.id}, the leader; what it sends arrives`);
      await wait(stage, ms * 0.7);
      await heal(stage);
      await wait(stage, ms * 0.3);
    },
  },
  {
    title: "a bad network",
    weight: 3,
    async run(stage, ms) {
      await stage.supervisor.faults.all({ drop: 0.1, delayMs: [0, 15], duplicate: 0.05 });
      stage.say("every link loses 10 % of the messages, delays the others by up to 15 ms, and sends 5 % twice");
      await wait(stage, ms * 0.8);
      await heal(stage);
      await wait(stage, ms * 0.2);
    },
  },
  {
    title: "a minority is killed at once, the leader with it",
    weight: 1.5,
    async run(stage, ms) {
      const { leader, others } = await leaderAndOthers(stage);
      const victims = [leader.id, ...others.slice(0, 1)];
      stage.say(`the threads of ${victims.join(" and ")} are killed`);
      await Promise.all(victims.map((id) => stage.supervisor.peer(id).crash()));
      await wait(stage, ms);
    },
  },
  {
    title: "the leader is paused",
    weight: 1.5,
    async run(stage, ms) {
      const { leader } = await leaderAndOthers(stage);
      await leader.pause();
      stage.say(`${leader.id}, the leader, is paused`);
      try {
        await wait(stage, ms * 0.6);
      } finally {
        await leader.resume();
      }
      stage.say(`${leader.id} resumes, and reads the messages that arrived meanwhile`);
      await wait(stage, ms * 0.4);
    },
  },
  {
    title: "one leader after the other is killed",
    weight: 2,
    async run(stage, ms) {
      for (let kills = 0; kills < LEADER_KILLS; kills++) {
        await untilAllAreUp(stage);
        await killLeader(stage);
        await wait(stage, ms / LEADER_KILLS);
      }
    },
  },
  {
    title: "all are killed at once",
    weight: 1,
    async run(stage, ms) {
      stage.say("the threads of all peers are killed");
      await Promise.all(stage.supervisor.peers.map((peer) => peer.crash()));
      await wait(stage, ms);
    },
  },
  { title: "calm again", weight: 1, run: (stage, ms) => wait(stage, ms) },
];

/**
 * Runs all steps in `ms` milliseconds, plus the time that killed peers take to restart.
 * @throws when the signal is aborted.
 */
export async function play(stage: Stage, ms: number, onStep: (step: Step) => void): Promise<void> {
  const total = STEPS.reduce((sum, { weight }) => sum + weight, 0);
  for (const step of STEPS) {
    await untilAllAreUp(stage);
    stage.signal.throwIfAborted();
    onStep(step);
    await step.run(stage, (ms * step.weight) / total).catch((error: unknown) => {
      // The step's victim may have died by itself, which its event reports.
      if (!(error instanceof RaftError && error.code === "ERR_PEER_DOWN")) throw error;
      return heal(stage);
    });
  }
}

/** Waits until all peers are up, at most for `MAX_WAIT_MS`. A peer that stays down fails the demo after the script. */
async function untilAllAreUp({ supervisor, signal }: Stage): Promise<void> {
  for (let waitedMs = 0; waitedMs < MAX_WAIT_MS; waitedMs += POLL_MS) {
    const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status()));
    if (statuses.every(({ state }) => state === "up")) return;
    await delay(POLL_MS, undefined, { signal });
  }
}

async function wait({ signal }: Stage, ms: number): Promise<void> {
  await delay(ms, undefined, { signal });
}

async function heal({ supervisor, say }: Stage): Promise<void> {
  await supervisor.faults.heal();
  say("the network is healed");
}

async function killLeader({ supervisor, signal, say }: Stage): Promise<void> {
  const leader = await supervisor.leader({ signal });
  say(`the thread of ${leader.id}, the leader, is killed`);
  await leader.crash();
}

/** The leader, and the ids of the other peers in random order. */
async function leaderAndOthers({ supervisor, signal, random }: Stage): Promise<{ leader: Peer; others: string[] }> {
  const leader = await supervisor.leader({ signal });
  const others = supervisor.peers.filter(({ id }) => id !== leader.id).map(({ id }) => ({ id, draw: random() }));
  return { leader, others: others.sort((one, other) => one.draw - other.draw).map(({ id }) => id) };
}
