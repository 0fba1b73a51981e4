import type { Session } from "node:inspector";
import { isMainThread } from "node:worker_threads";
import { withTimeout } from "../../base/time/with-timeout.ts";

/** How long a thread may take to answer. One that is paused or runs JavaScript answers at once, one in native code never. */
const ANSWER_MS = 5_000;

/**
 * Whether a worker thread of this process waits in a debugger. It asks the thread's inspector, so it does not matter
 * how the debugger was attached, and an endless loop is not mistaken for a pause. Never rejects.
 */
export async function isPausedInDebugger(threadId: number): Promise<boolean> {
  let session: Session | undefined;
  try {
    session = new (await import("node:inspector")).Session();
    // Only the main thread's inspector knows the workers.
    if (isMainThread) session.connect();
    else session.connectToMainThread();
    let isPaused = false;
    const answered = ask(session, threadId).then((answer) => (isPaused = answer));
    await withTimeout(answered, ANSWER_MS);
    return isPaused;
  } catch {
    // Node.js was built without the inspector, or its permissions deny it. No debugger can attach then.
    return false;
  } finally {
    session?.disconnect();
  }
}

/** A thread that is paused sends `Debugger.paused` before it replies to `Debugger.enable`. */
async function ask(session: Session, threadId: number): Promise<boolean> {
  const sessionId = await new Promise<string>((resolve) => {
    session.on("NodeWorker.attachedToWorker", ({ params }) => {
      if (params.workerInfo.title.startsWith(`[worker ${threadId}]`)) resolve(params.sessionId);
    });
    session.post("NodeWorker.enable", { waitForDebuggerOnStart: false });
  });
  return new Promise((resolve) => {
    session.on("NodeWorker.receivedMessageFromWorker", ({ params }) => {
      const { id, method } = JSON.parse(params.message) as { id?: number; method?: string };
      if (method === "Debugger.paused") resolve(true);
      else if (id === 1) resolve(false);
    });
    const message = JSON.stringify({ id: 1, method: "Debugger.enable" });
    session.post("NodeWorker.sendMessageToWorker", { sessionId, message });
  });
}
