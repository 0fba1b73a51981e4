import { spawn } from "node:child_process";
import { expect, it, onTestFinished, vi } from "vitest";
import { Supervisor } from "../src/index.ts";
import { decode, encode } from "../src/machine/codec/codec.ts";
import { compiled } from "./built/compiled.ts";
import { everyCall } from "./fixtures/every-call.ts";

/** Everything that vitest can fake, except `process.nextTick`, which it needs to send its results. */
const ALL = [
  ...(["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate", "clearImmediate"] as const),
  ...(["Date", "performance", "hrtime", "queueMicrotask"] as const),
];

it("every call settles while vitest fakes the timers", async () => {
  vi.useFakeTimers({ toFake: [...ALL] });
  onTestFinished(() => void vi.useRealTimers());
  const made: string[] = [];
  await everyCall((name) => made.push(name));
  expect(made.at(-1)).toBe("stop");
});

it.each(["node:test", "by hand"])("every call settles in an app that fakes its timers with %s", async (how) => {
  const program = compiled("test/fixtures/faking-app.ts");
  const app = spawn(process.execPath, [program, how], { stdio: ["ignore", "pipe", "inherit"] });
  // If the app hangs, its last line names the call that does not settle.
  onTestFinished(() => void app.kill("SIGKILL"));
  let out = "";
  app.stdout.setEncoding("utf8").on("data", (text: string) => {
    out += text;
  });
  const code = await new Promise((resolve) => app.once("close", resolve));
  expect({ code, out }).toEqual({ code: 0, out: expect.stringMatching(/\nstop\n$/) });
});

it("a cluster goes on when timers are faked, advanced by an hour, and restored", async () => {
  const supervisor = await Supervisor.start({ durability: "process" });
  onTestFinished(() => supervisor.stop());
  onTestFinished(() => void vi.useRealTimers());
  const session = supervisor.session();
  const append = () => session.propose({ op: "append", key: "a", value: "x" }, { timeoutMs: 60_000 });
  await append();
  vi.useFakeTimers({ toFake: [...ALL] });
  expect((await append()).result).toBe(2);
  vi.advanceTimersByTime(3_600_000);
  expect((await append()).result).toBe(3);
  vi.useRealTimers();
  expect((await append()).result).toBe(4);
});

it("dates can be encoded, whether they were made before, while or after Date was faked", () => {
  const dates = [new Date(1)];
  const pass = () => {
    for (const date of dates) expect(decode(encode({ date }, "value", 100))).toEqual({ date });
  };
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  dates.push(new Date(), new Date(2));
  pass();
  vi.useRealTimers();
  dates.push(new Date(3));
  pass();
});
