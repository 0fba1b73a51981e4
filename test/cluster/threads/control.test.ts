import { MessageChannel } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { Control, serve } from "../../../src/cluster/threads/control.ts";

test("concurrent calls get their own results although Math.random is constant", async () => {
  const { port1, port2 } = new MessageChannel();
  const api = { double: (value: number) => 2 * value };
  serve(api, port2);
  const control = new Control<typeof api>(port1);
  const random = vi.spyOn(Math, "random").mockReturnValue(0.5);
  onTestFinished(() => {
    random.mockRestore();
    control.close();
  });
  expect(await Promise.all([1, 2, 3].map((value) => control.call("double", value)))).toEqual([2, 4, 6]);
});
