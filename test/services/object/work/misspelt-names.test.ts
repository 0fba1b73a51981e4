import { expect, test } from "vitest";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { Patient, QUIET } from "./common.ts";

test("a repair warns of a misspelt queue or class, and of no other", async () => {
  const lines: string[] = [];
  const warn = (...parts: unknown[]) => lines.push(parts.join(" "));
  const hints = () => lines.splice(0).filter((line) => line.includes("did you mean"));
  await using app = await openInMemory({ Patient }, { logger: { ...QUIET.logger, warn } });
  for (const queue of ["email", "emails", "shard1"]) await app.enqueue(queue, 1);

  await app.pauseQueue("email");
  await app.pauseQueue("shard2");
  await app.cancelTasks({ queue: "email", origin: { class: "Patient" } });
  await app.cancelTasks({ queue: "emails" });
  await app.cancelTimers({ class: "Retired" });
  expect(hints()).toEqual([]);

  for (const [repair, hint] of [
    [() => app.cancelTasks({ origin: { class: "patient", id: "5" } }), "'patient'; did you mean 'Patient'?"],
    [() => app.retryTimers({ class: "Pateint", state: "failed" }), "'Pateint'; did you mean 'Patient'?"],
    [() => app.retryTasks({ queue: "emial", state: "failed" }), "'emial' has no tasks; did you mean 'email'?"],
    [() => app.resumeQueue("Email"), "'Email' has no tasks; did you mean 'email'?"],
    [() => app.pauseQueue("emails"), "'emails' has no tasks; did you mean 'email'?"],
  ] as const) {
    await repair();
    expect(hints()).toEqual([expect.stringContaining(hint)]);
  }
});
