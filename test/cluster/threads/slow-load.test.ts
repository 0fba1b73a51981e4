import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { probeMachine } from "../../../src/cluster/deploy/probe/probe-machine.ts";
import { loadClasses } from "../../../src/services/object/runner/load-classes.ts";

// The threads are real, and the watchdog's ticks come at once, so that no test waits for a minute.
vi.mock("../../../src/base/time/ticks.ts", () => ({
  everyTick(_ms: number, tick: () => void) {
    const timer = setInterval(() => isBlocked && tick(), 1);
    return () => clearInterval(timer);
  },
}));

const CHANNEL = "flotilla slow load";
const BLOCK = `new BroadcastChannel("${CHANNEL}").postMessage(0); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);`;
const OVERRUN = "took longer than 60000 ms. The computer is overloaded";
const urlOf = (source: string) => `data:text/javascript,${encodeURIComponent(source)}`;

let isBlocked: boolean;
let channel: BroadcastChannel;
beforeEach(() => {
  isBlocked = false;
  channel = new BroadcastChannel(CHANNEL);
  channel.onmessage = () => (isBlocked = true);
});
afterEach(() => channel.close());

// Creating the first instance also loads code of flotilla, so its time says nothing about the constructor.
test.each([
  ["its module", BLOCK],
  ["the creation of its instance", `export default class { constructor() { ${BLOCK} } }`],
])("a machine that is stuck in %s is said to be loading", async (_where, source) => {
  await expect(probeMachine({ machine: { module: urlOf(source) }, stores: [] }, 10_000)).rejects.toMatchObject({
    code: "ERR_MACHINE_STUCK",
    message: expect.stringContaining(`it was loading its state machine, and that ${OVERRUN}`),
  });
});

test("so are the classes of objects", async () => {
  const code = { source: urlOf(BLOCK), isMany: true, argument: undefined };
  const options = { stuckMs: 10_000, logger: undefined, reuseThreads: false };
  await expect(loadClasses(code, 1 << 20, options)).rejects.toThrow(`loading ${OVERRUN}`);
});
