import { expect, onTestFinished, test } from "vitest";
import { NO_WORK } from "../../../../src/services/object/runner/instance-runner.ts";
import { ThreadRunner } from "../../../../src/services/object/runner/thread-runner.ts";

const module = new URL("../fixtures/exiting.ts", import.meta.url).href;

function newRunner(onLost = () => {}): ThreadRunner {
  const runner = new ThreadRunner({
    module,
    isMany: false,
    argument: undefined,
    cacheBytes: 1 << 20,
    stuckMs: 0,
    onLost,
  });
  onTestFinished(() => runner.close());
  return runner;
}

test("a thread survives a request that fails, and the next batch reports that it has died while idle", async () => {
  const lost = Promise.withResolvers<void>();
  const runner = newRunner(() => lost.resolve());
  await runner.start();
  await expect(runner.update({ changes: [], pages: null as never })).rejects.toThrow(TypeError);
  await runner.update({ changes: [], pages: [["", "", "", null]] });
  const call = { object: "", method: "exitLater", isBuiltin: false, args: [], isRead: false, idempotency: undefined };
  expect(await runner.run({ ...NO_WORK, calls: [call] })).toMatchObject({ outcomes: [undefined] });
  await lost.promise;
  await runner.rollBack();
  await expect(runner.run(NO_WORK)).rejects.toMatchObject({ culprit: "unknown", error: { code: "ERR_MACHINE_THREW" } });
});

test("a closed runner starts no thread", async () => {
  const runner = newRunner();
  await runner.close();
  await expect(runner.run(NO_WORK)).rejects.toMatchObject({ code: "ERR_STOPPED" });
});
