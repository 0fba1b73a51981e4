import { expect, test } from "vitest";
import { schedule } from "../../../src/index.ts";
import { MemoryCluster } from "./memory-cluster.ts";

class User {
  static indexes = { byTeam: ["team"] } as const;
  team = "";
  leave(): void {
    this.team = "";
  }
  join(team: string): void {
    this.team = team;
    schedule(this as User, "leave", { key: team, in: 3_600_000 });
  }
}

test("`findAll` and `listTimers` copy their arguments at the call, with the nested ones", async () => {
  await using app = await new MemoryCluster().openMany({ User });
  for (const team of ["a", "b"]) await app.User.get(team).join(team);
  const where: [string] = ["a"];
  const filter = { key: "a", origin: { class: "User", id: "a" } };
  const [found, timers] = [app.User.findAll("byTeam", { where }), app.listTimers(filter)];
  where[0] = filter.key = filter.origin.id = "b";
  expect([(await found.next()).value?.id, (await timers.next()).value?.key]).toEqual(["a", "a"]);
});
