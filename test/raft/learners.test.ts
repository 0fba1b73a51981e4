import { expect, it } from "vitest";
import { Directed } from "./directed.ts";

it("a leader is elected after two in a row have died during a promotion", () => {
  const cluster = Directed.start("abc", "u", true);
  cluster.commit("a", "add", "u");
  cluster.split("ab");
  cluster.change("a", "promote", "u", "before save");
  cluster.flush();
  cluster.restart("a");
  expect([..."abcu"].map((id) => cluster.members(id))).toEqual(["abc+u", "abcu", "abc+u", "abc+u"]);

  cluster.split("acu");
  cluster.timeOut("c", () => cluster.raft("c").role === "leader");
  expect(cluster.raft("c").role).toBe("leader");
  cluster.split("cu");
  cluster.flush();
  cluster.crash("c");

  // b refuses a, whose log is shorter, and cannot win without u.
  cluster.heal();
  cluster.run(2_000);
  expect(cluster.leader).toBeDefined();
});
