import { describe, expect, it } from "vitest";
import { Directed, STORES } from "./directed.ts";

describe.each(STORES)("Leadership transfer with a store that $store", ({ indexes }) => {
  const start = (voters = "abc", spares = "") => Directed.start(voters, spares, indexes);

  it("elects the target in the next term, with no pre-vote and no timer, although the voters stand by the leader", () => {
    const cluster = start();
    expect(cluster.transfer("a", "c")).toBeUndefined();
    cluster.deliver(0);
    expect(cluster.wire.map(({ message }) => message)).toMatchObject(
      Array(2).fill({ type: "RequestVote", isTransfer: true }),
    );
    cluster.flush();
    for (const id of "abc") expect(cluster.peer(id).facts).toMatchObject({ leader: "c", currentTerm: 2 });
    expect(cluster.raft("a").transferTarget).toBeUndefined();
  });

  it("takes no commands or changes meanwhile, and first brings the target up to date", () => {
    const cluster = start("abc", "u");
    cluster.beat("a", 11);
    cluster.propose("a", "w");
    cluster.flush();
    cluster.propose("a", "w");
    cluster.flush();
    cluster.propose("a", "x");
    expect(cluster.transfer("a", "b")).toBeUndefined();
    expect(cluster.intercept("TimeoutNow")).toEqual([]);
    expect([cluster.propose("a", "y"), cluster.change("a", "add", "u")]).toEqual([undefined, "busy"]);
    cluster.flush();
    expect(cluster.leader?.log).toEqual(["1:", "1:w", "1:w", "1:x", "2:"]);
    expect(cluster.leader?.id).toBe("b");
  });

  it("chooses the voter that is furthest ahead", () => {
    const cluster = start();
    cluster.split("ac");
    cluster.propose("a", "x");
    cluster.flush();
    cluster.transfer("a");
    expect(cluster.raft("a").transferTarget).toBe("c");
  });

  it("gives up after an election timeout if the target is dead, however many reads there are", () => {
    const cluster = start();
    cluster.crash("b");
    cluster.transfer("a", "b");
    for (let id = 0; id < 10; id++) {
      expect(cluster.raft("a").acceptsCommands).toBe(false);
      cluster.ask("a", (raft) => raft.read(id));
      cluster.beat("a");
    }
    expect(cluster.peer("a").released).toHaveLength(10);
    expect(cluster.propose("a", "x")).toBeDefined();
  });

  it("gives up at once when the target is reported dead", () => {
    const cluster = start();
    cluster.transfer("a", "b");
    cluster.ask("a", (raft) => raft.peerDied("b", 1, cluster.now));
    expect(cluster.propose("a", "x")).toBeDefined();
  });

  it("does not begin if the target lags", () => {
    const cluster = start();
    cluster.split("ac");
    cluster.propose("a", "x");
    cluster.beat("a", 11);
    expect([cluster.transfer("a", "b"), cluster.raft("a").acceptsCommands]).toEqual(["lagging", true]);
  });

  it("repeats a TimeoutNow that was lost, and ignores one that comes twice", () => {
    const cluster = start();
    cluster.transfer("a", "b");
    const lost = cluster.intercept("TimeoutNow");
    cluster.beat("a");
    for (const envelope of lost) cluster.handOver(envelope);
    expect(lost).toHaveLength(1);
    expect(cluster.peer("b").facts).toMatchObject({ role: "leader", currentTerm: 2 });
  });

  it("has no lease for the rest of the term, since TimeoutNow may arrive after it has given up", () => {
    const cluster = start();
    cluster.transfer("a", "b");
    const late = cluster.intercept("TimeoutNow");
    cluster.split("ac");
    cluster.beat("a", 11);
    cluster.ask("a", (raft) => raft.read(1));
    cluster.flush();
    expect([cluster.raft("a").acceptsCommands, cluster.peer("a").released.length]).toEqual([true, 1]);
    cluster.heal();
    for (const envelope of late) cluster.handOver(envelope);
    cluster.split("a", "bc");
    cluster.flush();
    expect(cluster.peer("b").facts).toMatchObject({ role: "leader", commitIndex: 3 });
    expect([cluster.raft("a").role, cluster.raft("a").leaseIndex(cluster.now)]).toEqual(["leader", undefined]);

    cluster.heal();
    cluster.beat("b", 2);
    cluster.transfer("b", "a");
    cluster.flush();
    expect(cluster.raft("a").leaseIndex(cluster.now)).toBe(4);
  });

  it("marks only the campaign that was asked for", () => {
    const cluster = start();
    cluster.transfer("a", "b");
    cluster.deliver(0);
    cluster.wire = [];
    cluster.timeOut("b", () => cluster.raft("b").role === "candidate");
    const requests = cluster.intercept("RequestVote").map(({ message }) => message);
    expect(requests).toEqual(Array(2).fill({ type: "RequestVote", term: 3, lastLogIndex: 2, lastLogTerm: 1 }));
  });

  it("refuses a target that is a learner, removed or unknown, and a second target", () => {
    const cluster = start("abcd", "u");
    cluster.commit("a", "add", "u");
    cluster.commit("a", "remove", "d");
    for (const to of "udz") expect(cluster.transfer("a", to)).toBe("not-voter");
    expect(cluster.transfer("b", "c")).toBe("not-leader");
    expect([cluster.transfer("a", "a"), cluster.raft("a").acceptsCommands]).toEqual([undefined, true]);
    const results = ["b", "c", "b", undefined].map((to) => cluster.transfer("a", to));
    expect(results).toEqual([undefined, "busy", undefined, undefined]);
    expect(start("a").transfer("a")).toBe("not-voter");
  });

  it("waits until the target has its own promotion", () => {
    const cluster = start("a", "u");
    cluster.commit("a", "add", "u");
    cluster.propose("a", "x");
    cluster.flush();
    cluster.change("a", "promote", "u");
    expect([cluster.transfer("a", "u"), cluster.intercept("TimeoutNow")]).toEqual([undefined, []]);
    cluster.flush();
    expect(cluster.leader?.id).toBe("u");
  });

  it("a target that was removed since the TimeoutNow is not elected", () => {
    const cluster = start();
    cluster.transfer("a", "b");
    const late = cluster.intercept("TimeoutNow");
    cluster.split("ac");
    cluster.beat("a", 11);
    cluster.commit("a", "remove", "b");
    cluster.heal();
    for (const envelope of late) cluster.handOver(envelope);
    cluster.flush();
    expect(cluster.raft("b").role).toBe("candidate");
    cluster.run(1_000);
    expect(cluster.members(cluster.leader?.id ?? "")).toBe("ac");
  });

  it("a learner ignores TimeoutNow", () => {
    const cluster = start("a", "u");
    cluster.commit("a", "add", "u");
    expect(cluster.peer("u").receive("z", { type: "TimeoutNow", term: 1 })).toEqual([]);
    expect(cluster.raft("u").role).toBe("follower");
  });

  it("a voter that has just restarted votes for the target", () => {
    const cluster = start();
    cluster.restart("c");
    cluster.transfer("a", "b");
    cluster.deliver(0);
    cluster.crash("a");
    cluster.flush();
    expect(cluster.leader?.id).toBe("b");
  });

  it("the former leader is elected again if the target dies during its campaign", () => {
    const cluster = start();
    cluster.transfer("a", "b");
    cluster.deliver(0);
    cluster.crash("b");
    cluster.flush();
    cluster.timeOut("a");
    expect(cluster.peer("a").facts).toMatchObject({ role: "leader", currentTerm: 3 });
  });

  it("granting a pre-vote is no contact with a leader", () => {
    const cluster = start();
    cluster.crash("a");
    cluster.wake("b", 300);
    cluster.flush(() => cluster.wire.some(({ message }) => message.type === "PreVoteReply"));
    cluster.wire = [];
    const request = { type: "PreVote", term: 2, lastLogIndex: 2, lastLogTerm: 1 } as const;
    expect(cluster.peer("c").receive("z", request)).toMatchObject([{ message: { voteGranted: true } }]);
  });
});
