import { Session } from "node:inspector";
import { expect, it, onTestFinished } from "vitest";
import { isPausedInDebugger } from "../../../src/cluster/threads/debugger.ts";
import { Supervisor } from "../../../src/index.ts";
import { delay } from "../../../src/timers.ts";

const STUCK_MS = 200;
const MACHINE = `export default class {
  apply(command) { debugger; while (command === "loop"); return command; }
  query() {}
  snapshot() { return new Uint8Array(); }
  restore() {}
}`;

/** Attaches a debugger to the thread of p1, as an editor does. Resolves when `debugger` statements pause it. */
async function attachDebugger() {
  const session = new Session();
  session.connect();
  onTestFinished(() => session.disconnect());
  const attached = Promise.withResolvers<{ sessionId: string; title: string }>();
  const enabled = Promise.withResolvers<void>();
  let paused = Promise.withResolvers<void>();
  session.on("NodeWorker.attachedToWorker", ({ params: { sessionId, workerInfo } }) => {
    if (workerInfo.title.endsWith("flotilla p1")) attached.resolve({ sessionId, title: workerInfo.title });
  });
  session.on("NodeWorker.receivedMessageFromWorker", ({ params }) => {
    const { id, method } = JSON.parse(params.message);
    if (id === 1) enabled.resolve();
    if (method === "Debugger.paused") paused.resolve();
  });
  session.post("NodeWorker.enable", { waitForDebuggerOnStart: false });
  const { sessionId, title } = await attached.promise;
  const send = (method: string) =>
    session.post("NodeWorker.sendMessageToWorker", { sessionId, message: JSON.stringify({ id: 1, method }) });
  send("Debugger.enable");
  await enabled.promise;
  return {
    threadId: Number(/\d+/.exec(title)?.[0]),
    whenPaused: () => paused.promise,
    resume() {
      paused = Promise.withResolvers<void>();
      send("Debugger.resume");
    },
  };
}

it("spares a peer that waits in a debugger, and terminates one that loops with the debugger attached", async () => {
  const machine = new URL(`data:text/javascript,${encodeURIComponent(MACHINE)}`);
  await using supervisor = await Supervisor.start({ peers: 1, machine, stuckMs: STUCK_MS, restart: false });
  const events = supervisor.events();
  await supervisor.propose("before");
  const editor = await attachDebugger();
  expect(await isPausedInDebugger(editor.threadId)).toBe(false);

  const proposed = supervisor.propose("wait", { timeoutMs: 60_000 });
  proposed.catch(() => {});
  await editor.whenPaused();
  await delay(6 * STUCK_MS);
  expect(await isPausedInDebugger(editor.threadId)).toBe(true);
  editor.resume();
  expect((await proposed).result).toBe("wait");

  supervisor.propose("loop").catch(() => {});
  await editor.whenPaused();
  await delay(2 * STUCK_MS);
  editor.resume();
  for await (const event of events) {
    if (event.type !== "crash") continue;
    expect(event.error?.code).toBe("ERR_MACHINE_STUCK");
    return;
  }
  expect.unreachable();
});
