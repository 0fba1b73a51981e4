import { RaftError } from "../../../base/errors/errors.ts";
import { backoff } from "../../../base/time/backoff.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import type { PeerId } from "../../../raft/message.ts";
import { performance } from "../../../timers.ts";
import { LabError } from "../../testing/lab-error.ts";
import type { CounterCommand } from "./counter-machine.ts";
import { ELECTION_MS, expect, type Lab, MAX_TRIES } from "./lab.ts";
import type { ScenarioSpec } from "./scenario.ts";

/** How many commands are submitted at once to a leader that cannot commit them. */
const SUBMITTED_COUNT = 100;
const INCREMENTS = 100;
/** How long an increment may take, with all its attempts. */
const MAX_INCREMENT_MS = 10_000;
/** How long one attempt may take. */
const MAX_ATTEMPT_MS = 2_000;
const NO_LEADER_PAUSE_MS = 50;
/** How long calls may take to settle after the last peer has terminated. */
const MAX_SHUTDOWN_MS = 11_000;
/** How long the peers may take to reach a value. The lab polls 30 times, with backoff. */
const MAX_VALUE_MS = 30_000;

/** How many entries are applied between two snapshots. */
const SNAPSHOT_EVERY = 10;
/** The maximum size of a log: twice the size at which the lab takes a snapshot. */
const MAX_LOG_BYTES = 2 * 1_000;

function scenario(name: ScenarioSpec["name"], title: string, run: ScenarioSpec["run"]): ScenarioSpec {
  return { name, title, machine: "counter", run };
}

/**
 * The lab's tests of 2025 of the layer between Raft and a service, which the handout calls rsm. A client submits a
 * command to one peer. It receives the result, or a notification that there will be none. Every peer runs a counter.
 */
export const rsm: readonly ScenarioSpec[] = [
  scenario("RsmBasic4A", "all peers count the same", async (lab) => {
    await new Counter(lab).countTo(10);
  }),
  scenario("RsmConcurrent4A", "concurrent submits", async (lab) => {
    const counter = new Counter(lab);
    lab.step("50 increments at once");
    await counter.incrementAtOnce(50);
    await counter.expectAt(3);
  }),
  scenario("RsmLeaderFailure4A", "the leader fails", async (lab) => {
    const counter = new Counter(lab);
    await counter.countTo(1);
    lab.step("cut off the leader: the others keep counting");
    const leader = await lab.leader();
    await lab.disconnect(leader);
    await counter.increment();
    await counter.expectAt(2);
    lab.step("it reconnects and catches up");
    await lab.connect(leader);
    await counter.expectAt(3);
  }),
  scenario("RsmLeaderPartition4A", "a leader in a minority commits nothing", leaderPartition),
  scenario("RsmRestartReplay4A", "a restart replays each command once", async (lab) => {
    const counter = await countAcrossRestart(lab);
    await counter.expectAt(3);
  }),
  scenario("RsmShutdown4A", "pending commands end when all peers crash", async (lab) => {
    const counter = new Counter(lab);
    await counter.countTo(1);
    const submitted = await submitToIsolatedLeader(lab, counter);
    await crashAll(lab);
    await expectAllSettled(submitted, MAX_SHUTDOWN_MS);
  }),
  scenario("RsmRestartSubmit4A", "commands pending at a crash apply at most once", restartSubmit),
  {
    ...scenario("RsmSnapshot4C", "snapshots keep the log short, and peers restart from them", snapshot),
    snapshotEvery: SNAPSHOT_EVERY,
  },
];

/**
 * Commands submitted to a minority wait. When the partition heals, the majority's entries replace them, and the client
 * learns that they were not applied.
 */
async function leaderPartition(lab: Lab): Promise<void> {
  const counter = new Counter(lab);
  await counter.countTo(1);
  const submitted = await submitToIsolatedLeader(lab, counter);
  lab.step("the majority makes progress, the minority does not");
  const [early] = await Promise.all([lab.sleep(ELECTION_MS).then(() => submitted.ends.length), counter.increment()]);
  expect(early === 0, () => `In a minority ${early} of ${SUBMITTED_COUNT} commands settled within ${ELECTION_MS} ms.`);
  await counter.expectAt(2);
  lab.step("the partition heals");
  await lab.connect(...lab.ids);
  const ends = await expectAllSettled(submitted, ELECTION_MS);
  const wrong = ends.find((end) => end !== "not applied");
  expect(wrong === undefined, () => `A command that was overwritten was reported as ${wrong}.`);
  await counter.expectAt(3);
  await lab.expectNowhere("decrement" satisfies CounterCommand);
}

async function countAcrossRestart(lab: Lab): Promise<Counter> {
  const counter = new Counter(lab);
  await counter.countTo(INCREMENTS);
  await restartAll(lab);
  await counter.increment();
  await lab.sleep(ELECTION_MS);
  return counter;
}

async function restartSubmit(lab: Lab): Promise<void> {
  const counter = await countAcrossRestart(lab);
  const submitted = await submitToIsolatedLeader(lab, counter);
  await crashAll(lab);
  const ends = await expectAllSettled(submitted, MAX_SHUTDOWN_MS);
  const wrong = ends.find((end) => end !== "unknown");
  expect(wrong === undefined, () => `A command whose leader died was reported as ${wrong}.`);
  lab.step("restart all: the commands may be in a log, and count once at most");
  counter.mayFall(ends.length);
  await lab.restart(...lab.ids);
  await counter.increment();
  await counter.expectAt(3);
}

async function snapshot(lab: Lab): Promise<void> {
  const counter = new Counter(lab);
  for (let at = 0; at < INCREMENTS; at++) await counter.increment();
  await counter.expectAt(3);
  for (const { id, logBytes } of await lab.statuses()) {
    expect(logBytes <= MAX_LOG_BYTES, () => `A log may have ${MAX_LOG_BYTES} bytes, but ${id}'s has ${logBytes}.`);
  }
  await restartAll(lab);
  await counter.increment();
  await counter.expectAt(3);
}

async function crashAll(lab: Lab): Promise<void> {
  lab.step("crash all");
  for (const id of lab.ids) await lab.cluster.crash(id);
}

async function restartAll(lab: Lab): Promise<void> {
  await crashAll(lab);
  await lab.sleep(ELECTION_MS);
  lab.step("restart all");
  await lab.restart(...lab.ids);
}

/** The outcome of a command, as the client sees it. */
type End = "applied" | "not applied" | "unknown";

/** Commands that were submitted at once. */
interface Submitted {
  /** The outcomes of those that have settled. */
  readonly ends: readonly End[];
  /** Resolves when all have settled. */
  readonly all: Promise<unknown>;
}

/**
 * Submits many decrements to a leader that is cut off. If it has just stepped down, it accepts none of them, and the
 * next leader is tried.
 */
async function submitToIsolatedLeader(lab: Lab, counter: Counter): Promise<Submitted> {
  for (let tries = 1; tries <= MAX_TRIES; tries++) {
    const leader = await lab.leader();
    lab.step(`${SUBMITTED_COUNT} commands on ${leader}, which is cut off`);
    await lab.disconnect(leader);
    const ends: End[] = [];
    let inLog = 0;
    const calls = Array.from({ length: SUBMITTED_COUNT }, async () => {
      const { end } = await counter.submit(leader, "decrement", 60_000, () => inLog++);
      ends.push(end);
    });
    const all = Promise.all(calls);
    // Awaited later. If something else fails first, this rejection must not stay unhandled.
    all.catch(() => {});
    while (inLog < SUBMITTED_COUNT && ends.length < SUBMITTED_COUNT) await lab.sleep(10);
    if (inLog === SUBMITTED_COUNT) return { ends, all };
    expect(inLog === 0, () => `${leader} accepted ${inLog} of ${SUBMITTED_COUNT} commands of one batch.`);
    await lab.connect(leader);
  }
  throw new LabError(`In each of ${MAX_TRIES} tries the leader had changed by the time it was cut off.`);
}

async function expectAllSettled({ ends, all }: Submitted, limitMs: number): Promise<readonly End[]> {
  await withTimeout(all, limitMs);
  expect(
    ends.length === SUBMITTED_COUNT,
    () => `After ${limitMs} ms ${SUBMITTED_COUNT - ends.length} of ${SUBMITTED_COUNT} commands have not settled.`,
  );
  return ends;
}

/** Submits commands to the leader, and tracks which values the counter may have. */
class Counter {
  readonly #lab: Lab;
  /** The last value that was certain. */
  #value = 0;
  /** How many increments and decrements of unknown outcome may have changed the value since, or may yet do so. */
  #mayRise = 0;
  #mayFall = 0;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Records that the outcome of `count` decrements is unknown. */
  mayFall(count: number): void {
    this.#mayFall += count;
  }

  /** Increments the counter up to `value`, and waits each time until all peers show it. */
  async countTo(value: number): Promise<void> {
    this.#lab.step(`count to ${value}`);
    while (this.#value < value) {
      await this.increment();
      await this.expectAt(this.#lab.ids.length);
    }
  }

  /** Increments the counter by one. Attempts without a reply may increment it too. */
  async increment(): Promise<void> {
    await this.incrementAtOnce(1);
  }

  async incrementAtOnce(count: number): Promise<void> {
    const results = await Promise.all(Array.from({ length: count }, () => this.#incrementSomewhere()));
    results.sort((one, other) => one - other);
    const [low, high] = [this.#value + 1 - this.#mayFall, this.#value + count + this.#mayRise];
    const isFit = (value: number, at: number) => low <= value && value <= high && value !== results[at - 1];
    expect(
      results.every(isFit),
      () =>
        `${count} increments from ${this.#value} returned ${results}; expected distinct values from ${low} to ${high}.`,
    );
    this.#value = results.at(-1) ?? this.#value;
  }

  /** Waits until `count` peers show the last value. @throws LabError if they do not in time. */
  async expectAt(count: number): Promise<void> {
    const { cluster } = this.#lab;
    const limit = performance.now() + MAX_VALUE_MS;
    for (let poll = 0; ; poll++) {
      const values = await Promise.all(cluster.peers.map((peer) => peer.query(undefined, { consistency: "local" })));
      if (values.filter((value) => value === this.#value).length >= count) return;
      expect(
        performance.now() < limit,
        () => `${count} peers should have the value ${this.#value}, but the values are ${values.join(", ")}.`,
      );
      await this.#lab.sleep(backoff([10, ELECTION_MS], poll));
    }
  }

  /** Submits a command to one peer, as the lab's Submit does. */
  async submit(
    id: PeerId,
    command: CounterCommand,
    timeoutMs: number,
    onAppended?: () => void,
  ): Promise<{ readonly end: End; readonly result: number }> {
    const options = { timeoutMs, ...(onAppended && { onAppended }) };
    try {
      const { result } = await this.#lab.cluster.peer(id).propose<number>(command, options);
      return { end: "applied", result };
    } catch (error) {
      if (!(error instanceof RaftError) || error.outcome === "applied") throw error;
      return { end: error.outcome === "unknown" ? "unknown" : "not applied", result: Number.NaN };
    }
  }

  /** Submits an increment to the connected peers in turn, until one applies it. */
  async #incrementSomewhere(): Promise<number> {
    const { cluster } = this.#lab;
    const limit = performance.now() + MAX_INCREMENT_MS;
    for (;;) {
      for (const id of cluster.connected) {
        const { end, result } = await this.submit(id, "increment", MAX_ATTEMPT_MS);
        if (end === "applied") return result;
        if (end === "unknown") this.#mayRise++;
      }
      const among = [...cluster.connected].join(", ");
      expect(performance.now() < limit, () => `No increment within ${MAX_INCREMENT_MS} ms among ${among}.`);
      await this.#lab.sleep(NO_LEADER_PAUSE_MS);
    }
  }
}
