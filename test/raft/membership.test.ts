import { describe, expect, it } from "vitest";
import { packConfiguration } from "../../src/raft/entry.ts";
import { Directed, STORES } from "./directed.ts";
import { Disk } from "./disk.ts";
import { Peer } from "./harness.ts";

describe.each(STORES)("Membership change with a store that $store", ({ indexes }) => {
  const start = (voters: string, spares = "") => Directed.start(voters, spares, indexes);
  /** A cluster whose spares have become learners. */
  const withLearners = (voters: string, learners: string) => {
    const cluster = start(voters, learners);
    for (const id of learners) cluster.commit("a", "add", id);
    return cluster;
  };

  describe("one change at a time", () => {
    it.each([
      { first: ["promote", "u"], second: ["promote", "v"], reached: "au" },
      { first: ["remove", "d"], second: ["remove", "a"], reached: "a" },
      { first: ["promote", "u"], second: ["remove", "a"], reached: "au" },
    ] as const)(
      "a new leader refuses $second until its own entry has overruled an open $first (the bug of 2015)",
      ({ first, second, reached }) => {
        const cluster = withLearners("abcd", "uv");
        cluster.split(reached, "bcdv");
        expect(cluster.change("a", first[0], first[1])).toBe("appended");
        cluster.flush();
        cluster.timeOut("d", () => cluster.raft("d").role === "leader");
        cluster.split(reached, "cdv");
        cluster.flush();
        // c, d and v would be a majority after the second change, and a could be elected without them.
        expect(cluster.change("d", second[0], second[1])).toBe("busy");

        cluster.split(reached, "bcdv");
        cluster.beat("d", 2);
        cluster.commit("d", second[0], second[1]);
        const committed = cluster.members("d");
        cluster.split("abu");
        cluster.restart("a");
        cluster.timeOut("a");
        cluster.timeOut("a");
        expect(cluster.raft("a").role).not.toBe("leader");
        cluster.heal();
        cluster.run(1_000);
        expect(cluster.members(cluster.leader?.id ?? "")).toBe(committed);
      },
    );

    it("refuses a second change while the first is open, also of a learner and in the same step", () => {
      const cluster = start("abc", "uv");
      const second = cluster.ask("a", (raft) => {
        raft.changeMembership({ type: "add", peer: "u" }, 0, cluster.now);
        return raft.changeMembership({ type: "add", peer: "v" }, 0, cluster.now);
      });
      expect([second, cluster.change("a", "remove", "c"), cluster.members("a")]).toEqual(["busy", "busy", "abc+u"]);
      cluster.flush();
      expect(cluster.change("a", "add", "v")).toBe("appended");
    });

    it("refuses changes that make no sense, and appends nothing", () => {
      const cluster = start("abc", "u");
      cluster.commit("a", "remove", "c");
      const { lastIndex } = cluster.raft("a").log;
      expect(cluster.change("b", "add", "u")).toBe("not-leader");
      expect(cluster.change("a", "add", "b")).toBe("id-used");
      expect(cluster.change("a", "add", "c")).toBe("id-used");
      expect(cluster.change("a", "promote", "b")).toBe("not-learner");
      expect(cluster.change("a", "promote", "u")).toBe("not-member");
      expect(cluster.change("a", "remove", "c")).toBe("not-member");
      expect(cluster.raft("a").log.lastIndex).toBe(lastIndex);
    });

    it("refuses a removal that would leave no majority that answers", () => {
      const cluster = start("abc");
      cluster.crash("c");
      cluster.beat("a", 25);
      expect(cluster.change("a", "remove", "b")).toBe("no-quorum");
      expect(cluster.change("a", "remove", "c")).toBe("appended");
    });
  });

  describe("the configuration follows the log", () => {
    it("falls back when an uncommitted change is overwritten, and so does the peer's own role", () => {
      const cluster = withLearners("abc", "u");
      cluster.split("au", "bc");
      cluster.change("a", "promote", "u");
      cluster.flush();
      expect([cluster.members("a"), cluster.members("u")]).toEqual(["abcu", "abcu"]);
      cluster.timeOut("b");
      cluster.heal();
      cluster.beat("b", 2);
      cluster.restart("a");
      expect([cluster.members("a"), cluster.members("u")]).toEqual(["abc+u", "abc+u"]);
      cluster.timeOut("u");
      expect(cluster.raft("u").role).toBe("follower");
      cluster.split("ac");
      cluster.timeOut("a");
      expect(cluster.raft("a").role).toBe("leader");
    });

    it("restarts with the changes after its snapshot, committed or not", () => {
      const cluster = withLearners("abc", "u");
      cluster.snapshot("a");
      cluster.commit("a", "promote", "u");
      cluster.change("a", "remove", "c", "after save");
      cluster.restart("a");
      expect(cluster.members("a")).toBe("abu");
      expect(cluster.raft("a").committedConfiguration).toMatchObject({ voters: ["a", "b", "c"], learners: ["u"] });
    });

    it("forgets a change that it has sent but not saved, and learns it again from the next leader", () => {
      const cluster = start("abc", "u");
      cluster.change("a", "add", "u", "before save");
      cluster.flush();
      cluster.restart("a");
      expect([cluster.members("a"), cluster.members("b")]).toEqual(["abc", "abc+u"]);
      cluster.timeOut("b");
      expect([cluster.members("a"), cluster.members("u")]).toEqual(["abc+u", "abc+u"]);
    });

    it("keeps an open change out of a snapshot, and can still fall back", () => {
      const cluster = start("abc", "u");
      cluster.split("a", "bc");
      cluster.change("a", "add", "u");
      cluster.snapshot("a");
      expect(cluster.peer("a").disk.snapshot?.info.configuration).toEqual({ voters: ["a", "b", "c"] });
      expect(cluster.members("a")).toBe("abc+u");
      cluster.timeOut("b");
      cluster.heal();
      cluster.beat("b", 2);
      expect(cluster.members("a")).toBe("abc");
    });

    it("drops a stale change when a snapshot is installed over it, which demotes a voter", () => {
      const cluster = withLearners("abc", "u");
      cluster.split("au", "bc");
      cluster.change("a", "promote", "u");
      cluster.flush();
      cluster.timeOut("b");
      cluster.beat("b", 25);
      cluster.snapshot("b");
      cluster.heal();
      cluster.beat("b", 3);
      expect([cluster.peer("u").installs, cluster.members("u")]).toEqual([1, "abc+u"]);
      cluster.restart("u");
      expect(cluster.members("u")).toBe("abc+u");
    });

    it("a new peer accepts a snapshot from before it was added", () => {
      const cluster = start("abc", "u");
      cluster.commit("a", "remove", "c");
      cluster.snapshot("a");
      cluster.commit("a", "add", "u");
      expect(cluster.raft("u").snapshot?.configuration).toMatchObject({ voters: ["a", "b"], learners: [] });
      expect(cluster.members("u")).toBe("ab+u");
      cluster.commit("a", "promote", "u");
    });
  });

  describe("majorities", () => {
    it("from one voter to two, the old majority commits nothing more", () => {
      const cluster = withLearners("a", "u");
      const { commitIndex } = cluster.raft("a");
      cluster.change("a", "promote", "u");
      cluster.propose("a", "x");
      expect(cluster.raft("a").commitIndex).toBe(commitIndex);
      cluster.flush();
      expect(cluster.raft("a").commitIndex).toBe(commitIndex + 2);
    });

    it("from two to one, waiting entries and reads need no further message, and the last voter stays", () => {
      const cluster = start("ab");
      cluster.crash("b");
      cluster.propose("a", "x");
      cluster.ask("a", (raft) => raft.read(7));
      expect(cluster.peer("a").released).toEqual([]);
      cluster.change("a", "remove", "b");
      expect(cluster.raft("a").commitIndex).toBe(4);
      expect(cluster.peer("a").released).toMatchObject([{ id: 7 }]);
      expect(cluster.change("a", "remove", "a")).toBe("last-voter");
    });

    it("a new peer of a cluster that began with one voter does not elect itself", () => {
      const cluster = start("a", "u");
      cluster.timeOut("u");
      expect(cluster.peer("u").facts).toMatchObject({ role: "follower", currentTerm: 0 });
    });
  });

  describe("learners", () => {
    it("count for no commit, read, lease or quorum check, and never campaign", () => {
      const cluster = withLearners("abc", "uv");
      const { commitIndex } = cluster.raft("a");
      cluster.split("auv");
      cluster.propose("a", "x");
      cluster.ask("a", (raft) => raft.read(7));
      cluster.beat("a", 10);
      expect(cluster.peer("u").log.at(-1)).toBe("1:x");
      expect(cluster.peer("a").facts).toMatchObject({ role: "leader", commitIndex });
      expect(cluster.peer("a").released).toEqual([]);
      expect(cluster.raft("a").leaseIndex(cluster.now)).toBeUndefined();
      cluster.beat("a", 12);
      expect(cluster.raft("a").role).toBe("follower");
      cluster.wake("u", 300);
      expect([cluster.raft("u").role, cluster.wire]).toEqual(["follower", []]);
    });

    it("vote when asked, since they may not have heard of their promotion", () => {
      const cluster = withLearners("ab", "u");
      cluster.split("ab");
      cluster.commit("a", "promote", "u");
      cluster.split("bu");
      expect(cluster.members("u")).toBe("ab+u");
      cluster.timeOut("b");
      expect([cluster.raft("b").role, cluster.members("u")]).toEqual(["leader", "abu"]);
    });

    it("are promoted once a snapshot alone has caught them up, and keep their progress", () => {
      const cluster = start("a", "u");
      cluster.crash("u");
      cluster.commit("a", "add", "u");
      cluster.beat("a", 25);
      cluster.snapshot("a");
      expect(cluster.change("a", "promote", "u")).toBe("lagging");
      cluster.restart("u");
      cluster.beat("a", 3);
      expect(cluster.change("a", "promote", "u")).toBe("appended");
      expect(cluster.wire).toMatchObject([{ to: "u", message: { prevLogIndex: 3, batches: [{ firstIndex: 4 }] } }]);
      cluster.flush();
      expect([cluster.peer("u").installs, cluster.raft("a").commitIndex]).toEqual([1, 4]);
    });

    it("are not promoted while they answer but do not catch up, or once they have died", () => {
      const cluster = withLearners("abc", "uv");
      cluster.propose("a", "x");
      for (let beats = 0; beats < 15; beats++) {
        cluster.wire = cluster.wire.filter(
          ({ to, message }) => to !== "u" || !("batches" in message) || message.batches.length === 0,
        );
        cluster.deliver(0);
        cluster.wake("a", 10);
      }
      expect(cluster.change("a", "promote", "u")).toBe("lagging");
      cluster.flush();
      cluster.ask("a", (raft) => raft.peerDied("v", 1, cluster.now));
      expect(cluster.change("a", "promote", "v")).toBe("lagging");
    });
  });

  describe("removed peers", () => {
    it("a leader that removes itself does not count itself, takes no commands, and hands over at the commit", () => {
      const cluster = start("abc");
      cluster.split("ab");
      cluster.change("a", "remove", "a");
      cluster.flush();
      expect(cluster.peer("a").facts).toMatchObject({ role: "leader", commitIndex: 2 });
      expect([cluster.propose("a", "x"), cluster.raft("a").leaseIndex(cluster.now)]).toEqual([undefined, undefined]);
      cluster.heal();
      cluster.beat("a");
      expect([cluster.raft("a").role, cluster.leader?.id]).toEqual(["follower", "b"]);
      cluster.wake("a", 300);
      expect(cluster.wire).toEqual([]);
    });

    it("a leader makes no change in the step in which its removal is committed", () => {
      const cluster = start("ab", "u");
      cluster.change("a", "remove", "a");
      cluster.deliver(0);
      const result = cluster.ask("a", (raft) => {
        for (const { from, message } of cluster.intercept("AppendEntriesReply"))
          raft.step(from, 1, message, cluster.now);
        return raft.changeMembership({ type: "add", peer: "u" }, 0, cluster.now);
      });
      expect([result, cluster.raft("a").role]).toEqual(["busy", "follower"]);
    });

    it("a leader of two that dies with the only copy of its removal is elected again, without its own vote", () => {
      const cluster = start("ab");
      cluster.change("a", "remove", "a", "after save");
      cluster.wire = [];
      cluster.restart("a");
      cluster.timeOut("b");
      expect(cluster.leader).toBeUndefined();
      cluster.split("a", "b");
      cluster.timeOut("a");
      expect(cluster.raft("a").role).toBe("pre-candidate");
      cluster.heal();
      cluster.timeOut("a");
      expect([cluster.raft("a").role, cluster.leader?.id, cluster.members("b")]).toEqual(["follower", "b", "b"]);
    });

    it.each(["before", "after"])("one that never learns of it does not disturb the leader %s the commit", (when) => {
      const cluster = start("abcd");
      cluster.change("a", "remove", "d");
      if (when === "before") cluster.wire = [];
      cluster.flush();
      cluster.now += 50;
      // Its requests may claim any log: the others stand by their leader.
      const request = { lastLogIndex: 9, lastLogTerm: 1, term: 2 };
      for (const to of "abc") {
        const peer = cluster.peer(to);
        peer.now = cluster.now;
        expect(peer.receive("e", { type: "PreVote", ...request })).toMatchObject([{ message: { voteGranted: false } }]);
        expect(peer.receive("e", { type: "RequestVote", ...request })).toEqual([]);
      }
      cluster.run(1_000);
      expect(cluster.peer("d").facts).toMatchObject({ role: "pre-candidate", currentTerm: 1 });
      expect(cluster.peer("a").facts).toMatchObject({ role: "leader", currentTerm: 1 });
    });

    it("a late reply from before a removal counts for nothing", () => {
      const cluster = withLearners("abc", "u");
      cluster.propose("a", "x");
      cluster.wire = cluster.wire.filter(({ to }) => to === "c");
      cluster.deliver(0);
      const late = cluster.intercept("AppendEntriesReply");
      cluster.split("acu");
      cluster.change("a", "remove", "c");
      const { commitIndex } = cluster.raft("a");
      for (const envelope of late) cluster.handOver(envelope);
      cluster.flush();
      expect([late.length, cluster.raft("a").commitIndex]).toEqual([1, commitIndex]);
    });
  });
});

it("A configuration cannot be proposed as a command", () => {
  const { raft } = new Peer("a", new Disk(["a"]));
  expect(() => raft.propose(packConfiguration({ voters: ["b"] }), 0)).toThrow("call changeMembership");
});
