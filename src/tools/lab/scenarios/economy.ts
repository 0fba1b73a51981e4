import { ELECTION_MS, expect, MAX_TRIES, type RaftLab } from "./lab.ts";
import type { ScenarioSpec } from "./scenario.ts";

/** The delay before a part of a scenario is retried. */
const PAUSE_MS = 3_000;

/** Part 3B, second half: many commands at once, and how many requests they take. */
export const economy: readonly ScenarioSpec<RaftLab>[] = [
  {
    name: "ConcurrentStarts3B",
    title: "concurrent Start()s",
    mit: { seconds: 1.1, rpcs: 24, bytes: 7_379, commands: 6 },
    run: (lab) => inOneTerm(lab, concurrentStarts),
  },
  {
    name: "Backup3B",
    title: "leader backs up quickly over incorrect follower logs",
    peers: 5,
    mit: { seconds: 17.2, rpcs: 2_080, bytes: 1_587_388, commands: 102 },
    async run(lab) {
      await lab.cluster.one(lab.number(), 5, { retry: true });
      lab.step("leave the leader with one follower: 50 commands that cannot be committed");
      const leader1 = await lab.leader();
      const minority = [leader1, lab.after(leader1, 1)];
      const [first, second] = [lab.after(leader1, 2), lab.after(leader1, 3)];
      const majority = [first, second, lab.after(leader1, 4)];
      await lab.disconnect(...majority);
      await lab.beginMany(leader1, 50);
      await lab.sleep(ELECTION_MS / 2);
      lab.step("swap the sides: 50 commands that are committed");
      await lab.disconnect(...minority);
      await lab.connect(...majority);
      await lab.commitMany(50);
      lab.step("cut off one of these three, and their leader accepts 50 more that cannot be committed");
      const leader2 = await lab.leader();
      const other = leader2 === first ? second : first;
      await lab.disconnect(other);
      await lab.beginMany(leader2, 50);
      await lab.sleep(ELECTION_MS / 2);
      lab.step("join the first minority with the one that was cut off: 50 commands that are committed");
      await lab.disconnect(...lab.ids);
      await lab.connect(...minority, other);
      await lab.commitMany(50);
      lab.step("reconnect all");
      await lab.connect(...lab.ids);
      await lab.cluster.one(lab.number(), 5, { retry: true });
    },
  },
  {
    name: "Count3B",
    title: "RPC counts aren't too high",
    mit: { seconds: 2.2, rpcs: 60, bytes: 20_119, commands: 12 },
    async run(lab) {
      lab.step("elect a leader");
      await lab.leader();
      const elected = await lab.cluster.rpcCount();
      expect(1 <= elected && elected <= 30, () => `${elected} requests for an election, but 1 to 30 are expected.`);
      await inOneTerm(lab, countedStarts);
      lab.step("stay idle");
      const before = await lab.cluster.rpcCount();
      await lab.sleep(ELECTION_MS);
      const idle = (await lab.cluster.rpcCount()) - before;
      const allowed = 3 * 20;
      expect(idle <= allowed, () => `${idle} requests in an idle second, but only ${allowed} are allowed.`);
    },
  },
];

/**
 * Runs a part of a scenario that needs the same leader throughout. If `attempt` resolves with false, the term has
 * changed, and the part is retried.
 */
async function inOneTerm(lab: RaftLab, attempt: (lab: RaftLab) => Promise<boolean>): Promise<void> {
  for (let tries = 1; tries <= MAX_TRIES; tries++) {
    if (tries > 1) await lab.sleep(PAUSE_MS);
    if (await attempt(lab)) return;
  }
  expect(false, () => `The term changed in each of ${MAX_TRIES} tries.`);
}

/** Whether all peers are still in the term. */
async function isStillIn(lab: RaftLab, term: number): Promise<boolean> {
  return (await lab.statuses()).every(({ currentTerm }) => currentTerm === term);
}

async function concurrentStarts(lab: RaftLab): Promise<boolean> {
  lab.step("five commands at once");
  const leader = await lab.leader();
  const first = await lab.cluster.begin(leader, 1);
  if (first === undefined) return false;
  const commands = [100, 101, 102, 103, 104];
  const began = await Promise.all(commands.map((command) => lab.cluster.begin(leader, command)));
  if (!(await isStillIn(lab, first.term))) return false;
  const committed: unknown[] = [];
  for (const at of began) {
    // A leader that loses contact with a majority steps down without a later term (dissertation 6.2).
    if (at?.term !== first.term) return false;
    const entry = await lab.cluster.wait(at.index, 3, first.term);
    if (entry === undefined) return false;
    committed.push(entry.command);
  }
  for (const command of commands) {
    expect(committed.includes(command), () => `${command} is missing from the committed commands: ${committed}.`);
  }
  return true;
}

async function countedStarts(lab: RaftLab): Promise<boolean> {
  const iterations = 10;
  lab.step(`${iterations} commands and two more, none of which waits for another`);
  const leader = await lab.leader();
  const before = await lab.cluster.rpcCount();
  const commands = [1, ...Array.from({ length: iterations + 1 }, () => lab.number())];
  const [first, ...others] = await Promise.all(commands.map((command) => lab.cluster.begin(leader, command)));
  if (first === undefined || others.some((at) => at?.term !== first.term)) return false;
  for (const [i, at] of others.entries()) {
    const expected = first.index + 1 + i;
    expect(
      at?.index === expected,
      () => `A command should be at index ${expected} within one term, but is at ${at?.index}.`,
    );
  }
  for (const [i, command] of commands.slice(0, iterations + 1).entries()) {
    const entry = await lab.cluster.wait(first.index + i, 3, first.term);
    if (entry === undefined) return false;
    expect(
      entry.command === command,
      () => `${command} was agreed on, but the log has ${String(entry.command)} there.`,
    );
  }
  if (!(await isStillIn(lab, first.term))) return false;
  const used = (await lab.cluster.rpcCount()) - before;
  const allowed = (iterations + 1 + 3) * 3;
  expect(used <= allowed, () => `${used} requests for ${iterations} commands, but only ${allowed} are allowed.`);
  return true;
}
