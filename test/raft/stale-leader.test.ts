import { expect, it } from "vitest";
import { Raft } from "../../src/raft/raft.ts";
import { Cluster } from "./cluster.ts";
import { ELECTION_MS, type MakeRaft } from "./harness.ts";

it("a leader whose state is stale hands over to another voter if its first choice dies", () => {
  const make: MakeRaft = (options, disk, now) =>
    new Raft({ ...options, minStateIndex: options.id === "a" ? 2 : 0 }, disk.stored(), disk, now);
  const cluster = Cluster.of(3, {}, undefined, make);
  const stale = cluster.peer("a");
  cluster.now += ELECTION_MS[1] + 1;
  cluster.act(stale, ({ raft, now }) => raft.advance(now));
  while (stale.raft.transferTarget === undefined) cluster.deliver(0);
  expect(stale.raft.transferTarget).toBe("b");

  cluster.crash("b");
  cluster.run(10 * ELECTION_MS[1]);
  expect(cluster.leader?.id).toBe("c");
});
