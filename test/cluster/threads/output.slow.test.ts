import { fork } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { compiled } from "../../built/compiled.ts";

it.each([
  ["supervisor", "new"],
  ["peer", "reuse"],
  ["object", "new"],
])("stopping a %s in %s threads loses no output, and does not wait for its reader", async (...args) => {
  const app = fork(compiled("test/cluster/threads/fixtures/printing-app.ts"), args, { silent: true, execArgv: [] });
  onTestFinished(() => void app.kill("SIGKILL"));
  const [message] = await Promise.race([once(app, "message"), once(app, "exit")]);
  const outputs = await Promise.all([app.stdout, app.stderr].map((stream) => text(stream as Readable)));
  expect(message, outputs[1]?.slice(-1_000)).toBe("stopped");
  expect(outputs.map((output) => output.match(/^line x{20000}$/gm)?.length)).toEqual([50, 50]);
});
