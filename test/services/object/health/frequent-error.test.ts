import { expect, test } from "vitest";
import { enqueue, PermanentError, schedule } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { QUIET } from "../work/common.ts";

class Job {
  send(error: string): void {
    enqueue("mail", error);
  }
  sendOnce(error: string): void {
    enqueue("mail", error, { retry: { attempts: 1 }, onFailure: [this, "ignore"] });
  }
  plan(error: string): void {
    schedule(this, "run", { in: 1 }, error);
  }
  run(error: string): void {
    throw new TypeError(error);
  }
  ignore(): void {}
}

const times = (count: number, error: string) => Array.from({ length: count }, (_, at) => error.replace("#", `${at}`));
const adviceOf = ({ problems }: { problems: readonly { advice: string }[] }) =>
  problems.map((one) => one.advice).join();

test.each(["send", "sendOnce", "plan", "run"] as const)(
  "health names the error that most have, after %s",
  async (method) => {
    for (const [errors, named] of [
      [[...times(25, "status 503"), "status 400"], "status 503"],
      [[...times(9, "status 503"), ...times(9, "status 400"), ...times(12, "timeout")], "timeout"],
      [[...times(30, "no account #"), ...times(20, "timeout")], "no account "],
      [["400 for order 1", ...times(30, "503 for order #"), "400 for order 2"], "503 for order "],
    ] as const) {
      await using app = await openInMemory({ Job }, QUIET);
      await app.work("mail", (error: string) => Promise.reject(new Error(error)));
      for (const error of errors)
        await app.Job.get("a")
          [method](error)
          .catch(() => {});
      await app.clock.advance(10);
      expect(adviceOf(await app.health())).toContain(named);
    }
  },
);

test("the many attempts of a few tasks do not outweigh more tasks, also for another process", async () => {
  await using app = await openInMemory({ Job }, QUIET);
  await app.work("mail", (error: string) =>
    Promise.reject(error === "timeout" ? new Error(error) : new PermanentError(error)),
  );
  for (const error of [...times(3, "timeout"), ...times(8, "status 503")]) await app.Job.get("a").send(error);
  await app.clock.advance(70_000);
  expect(adviceOf(await app.health())).toContain("status 503");
  await app.stop();
  await using other = await openInMemory({ Job }, { ...QUIET, from: app });
  expect(adviceOf(await other.health())).toContain("status 503");
});
