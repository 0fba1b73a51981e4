import { ELECTION_MS, expect, type RaftLab } from "./lab.ts";
import type { ScenarioSpec } from "./scenario.ts";

/** Part 3B, first half: agreement on commands while peers disconnect and reconnect. */
export const agreement: readonly ScenarioSpec<RaftLab>[] = [
  {
    name: "BasicAgree3B",
    title: "basic agreement",
    mit: { seconds: 0.9, rpcs: 16, bytes: 4_572, commands: 3 },
    async run(lab) {
      let before: { readonly index: number; readonly term: number | undefined } | undefined;
      for (const command of [100, 200, 300]) {
        lab.step(`agree on ${command}`);
        await lab.expectNowhere(command);
        const index = await lab.agree(command, lab.ids.length);
        lab.expectIndex(index, command / 100);
        const { term } = await lab.cluster.committed(index);
        // Only a no-op of another term may come between two commands.
        expect(
          before === undefined || before.term !== term || index === before.index + 1,
          () => `${command} should follow index ${before?.index}, but is at ${index} in the same term.`,
        );
        before = { index, term };
      }
    },
  },
  {
    name: "RPCBytes3B",
    title: "RPC byte count",
    mit: { seconds: 1.7, rpcs: 48, bytes: 114_536, commands: 11 },
    async run(lab) {
      const length = 5_000;
      await lab.agree("99", lab.ids.length);
      const { bytes: before } = await lab.cluster.totals();
      lab.step("send each command to each peer once");
      for (let i = 0; i < 10; i++) {
        const command = `${i} ${lab.number()} `.padEnd(length, "x");
        lab.expectIndex(await lab.agree(command, lab.ids.length), i + 2);
      }
      const bytes = (await lab.cluster.totals()).bytes - before;
      const allowed = lab.ids.length * 10 * length + 50_000;
      expect(
        bytes <= allowed,
        () => `${bytes} bytes were sent for 10 commands of ${length}, but only ${allowed} are allowed.`,
      );
    },
  },
  {
    name: "FollowerFailure3B",
    title: "progressive failure of followers",
    async run(lab) {
      await lab.agree(101, 3);
      lab.step("cut off a follower: the others continue");
      const leader1 = await lab.leader();
      await lab.disconnect(lab.after(leader1, 1));
      await lab.agree(102, 2);
      await lab.sleep(ELECTION_MS);
      await lab.agree(103, 2);
      lab.step("cut off both followers: the leader accepts a command that cannot be committed");
      const leader2 = await lab.leader();
      await lab.disconnect(lab.after(leader2, 1), lab.after(leader2, 2));
      lab.expectIndex((await begin(lab, leader2, 104)).index, 4);
      await lab.sleep(2 * ELECTION_MS);
      await lab.expectNowhere(104);
    },
  },
  {
    name: "LeaderFailure3B",
    title: "failure of leaders",
    async run(lab) {
      await lab.agree(101, 3);
      lab.step("cut off the leader: the others continue");
      await lab.disconnect(await lab.leader());
      await lab.agree(102, 2);
      await lab.sleep(ELECTION_MS);
      await lab.agree(103, 2);
      lab.step("cut off the second leader too: nobody commits");
      await lab.disconnect(await lab.leader());
      await lab.beginEverywhere(() => 104);
      await lab.sleep(2 * ELECTION_MS);
      await lab.expectNowhere(104);
    },
  },
  {
    name: "FailAgree3B",
    title: "agreement after follower reconnects",
    mit: { seconds: 3.6, rpcs: 78, bytes: 22_131, commands: 7 },
    async run(lab) {
      await lab.agree(101, 3);
      lab.step("cut off a follower: the others continue");
      const cut = lab.after(await lab.leader(), 1);
      await lab.disconnect(cut);
      await lab.agree(102, 2);
      await lab.agree(103, 2);
      await lab.sleep(ELECTION_MS);
      await lab.agree(104, 2);
      await lab.agree(105, 2);
      lab.step("the follower comes back and catches up");
      await lab.connect(cut);
      await lab.cluster.one(106, 3, { retry: true });
      await lab.sleep(ELECTION_MS);
      await lab.cluster.one(107, 3, { retry: true });
    },
  },
  {
    name: "FailNoAgree3B",
    title: "no agreement if too many followers disconnect",
    peers: 5,
    mit: { seconds: 3.8, rpcs: 172, bytes: 40_935, commands: 3 },
    async run(lab) {
      const agreed = await lab.agree(10, 5);
      lab.step("cut off three of four followers: nothing is committed");
      const leader1 = await lab.leader();
      const cut = [lab.after(leader1, 1), lab.after(leader1, 2), lab.after(leader1, 3)];
      await lab.disconnect(...cut);
      const lost = await begin(lab, leader1, 20);
      lab.expectIndex(lost.index, 2);
      expect(lost.index > agreed, () => `20 is at index ${lost.index}, and 10 before it at ${agreed}.`);
      await lab.sleep(2 * ELECTION_MS);
      await lab.expectNowhere(20);
      lab.step("they come back: whether or not the next leader has that command, a new one follows the agreed one");
      await lab.connect(...cut);
      const leader2 = await lab.leader();
      const next = await begin(lab, leader2, 30);
      lab.expectIndex(next.index, 2, 3);
      const last = lost.index + 1 + next.term - lost.term;
      expect(
        agreed < next.index && next.index <= last,
        () => `30 should be between ${agreed} and ${last}, allowing one no-op per term, but is at ${next.index}.`,
      );
      await lab.cluster.one(1_000, 5, { retry: true });
    },
  },
  {
    name: "Rejoin3B",
    title: "rejoin of partitioned leader",
    mit: { seconds: 5.1, rpcs: 152, bytes: 37_021, commands: 4 },
    async run(lab) {
      await lab.cluster.one(101, 3, { retry: true });
      lab.step("cut off the leader, which accepts commands that cannot be committed");
      const leader1 = await lab.leader();
      await lab.disconnect(leader1);
      for (const command of [102, 103, 104]) await lab.cluster.begin(leader1, command);
      await lab.cluster.one(103, 2, { retry: true });
      lab.step("swap it with the second leader: its tail is replaced");
      const leader2 = await lab.leader();
      await lab.disconnect(leader2);
      await lab.connect(leader1);
      await lab.cluster.one(104, 2, { retry: true });
      lab.step("reconnect all");
      await lab.connect(leader2);
      await lab.cluster.one(105, 3, { retry: true });
      // The majority without the first leader has committed another entry in its place.
      await lab.expectNowhere(102);
    },
  },
];

/** Proposes a command to a peer that must be the leader, and so must accept it. */
async function begin(lab: RaftLab, id: string, command: unknown) {
  const began = await lab.cluster.begin(id, command);
  expect(
    began !== undefined,
    () => `${id} should have accepted the command ${String(command)} as the leader, but did not.`,
  );
  return began;
}
