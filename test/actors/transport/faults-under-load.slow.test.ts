import { expect, it, onTestFinished } from "vitest";
import { sleep } from "../../soak/load.ts";
import { allFollow, othersOf, startPatient } from "../fixtures/cluster.ts";

it("a fault that is injected under full load holds from the next message on, and messages flow again when it is healed", async () => {
  const supervisor = await startPatient();
  let isOver = false;
  onTestFinished(async () => {
    isOver = true;
    await supervisor.stop();
  });
  const leader = await allFollow(supervisor);
  const [follower] = othersOf(supervisor, leader);
  const client = async () => {
    while (!isOver) await supervisor.propose({ op: "put", key: "k", value: "x".repeat(100) }).catch(() => {});
  };
  const clients = Array.from({ length: 64 }, client);
  const received = async () => (await supervisor.counters()).byPeer[follower?.id ?? ""]?.received ?? 0;
  for (let round = 0; round < 3; round++) {
    const before = await received();
    await expect.poll(received).toBeGreaterThan(before);
    await supervisor.faults.link(leader.id, follower?.id ?? "", { blocked: true });
    // The other follower may still ask this one for its vote, so only the leader's messages are cut, and they are the many.
    const cut = await received();
    await sleep(50);
    expect((await received()) - cut).toBeLessThan(10);
    await supervisor.faults.heal();
  }
  isOver = true;
  await Promise.all(clients);
});

it("under load the follower that no commit has needed takes over when the other stalls, and answers with all that was written", async () => {
  const supervisor = await startPatient();
  onTestFinished(() => supervisor.stop());
  const followers = othersOf(supervisor, await allFollow(supervisor));
  const session = supervisor.session();
  const write = async (commands: number) => {
    let index = 0;
    for (let n = 0; n < commands; n++) ({ index } = await session.propose({ op: "put", key: "k", value: n }));
    return index;
  };
  for (const follower of [...followers, ...followers]) {
    await write(100);
    const load = write(100);
    await follower.pause();
    const minIndex = await load;
    await follower.resume();
    for (const peer of followers) {
      expect(await peer.query({ op: "get", key: "k" }, { consistency: "local", minIndex })).toBe(99);
    }
  }
});
