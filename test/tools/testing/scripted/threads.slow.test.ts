import { expect, it } from "vitest";
import { open } from "../../../../src/index.ts";
import { spawnCluster } from "../../../../src/tools/testing/index.ts";
import { scriptedFaults } from "./cases.ts";
import classes from "./fixtures/reminders.ts";

// With long election timeouts, the load of the machine causes no election in a script.
scriptedFaults((options) => spawnCluster({ heartbeatMs: 20, electionMs: [1_000, 1_500], ...options }));

it("a hold disturbs only its links", async () => {
  await using cluster = await spawnCluster();
  const disturbed = async () => (await cluster.links()).filter(({ fault }) => fault !== "none");
  const hold = await cluster.faults.hold({ from: "p1", to: "p2", type: "TimeoutNow" });
  expect(await disturbed()).toMatchObject([{ from: "p1", to: "p2", fault: "disturbed" }]);
  await hold.release();
  expect(await disturbed()).toEqual([]);
});

it.each([
  ["the app's thread", classes],
  ["a thread of their own", new URL("fixtures/reminders.ts", import.meta.url)],
])("the clock's offset reaches the timers of objects in %s", async (_, source) => {
  await using app = await open<typeof classes>(source as URL, { peers: 1 });
  const reminder = app.Reminder.get("a", { timeoutMs: 60_000 });
  await app.supervisor.faults.clock({ offsetMs: 10 * 3_600_000 });
  await reminder.set(3_600_000);
  const { value: timer } = await app.Reminder.timers("a").next();
  expect(Math.round((Number(timer?.due) - Date.now()) / 3_600_000)).toBe(11);
  await app.supervisor.faults.clock({ offsetMs: 12 * 3_600_000 });
  await expect.poll(() => reminder.hasRung()).toBe(true);
});
