import { fork } from "node:child_process";
import { once } from "node:events";
import { enclose, onlyOwn } from "../../src/base/system/own-messages.ts";

// A subject is what is measured, in a process of its own. The benchmark calls its methods, one at a time.

/** The methods of a subject. Arguments and results must be plain data. */
type Methods = Record<string, (...args: never[]) => Promise<unknown>>;

/** A subject's process. Disposing of it calls the subject's `stop`, and waits for the process to exit. */
export type Forked<Subject> = Subject &
  AsyncDisposable & {
    /** Sends SIGKILL. A call in flight rejects. */
    kill(): void;
  };

interface ForkOptions {
  /** Flags for Node. Default: those of this process. */
  readonly execArgv?: readonly string[];
  /** Kills the process. */
  readonly signal: AbortSignal;
}

/** Starts a program that calls {@link serveSubject}. Resolves when it has opened its subject with `setup`. */
export async function forkSubject<Subject>(
  program: string | URL,
  setup: unknown,
  { execArgv = process.execArgv, signal }: ForkOptions,
): Promise<Forked<Subject>> {
  const child = fork(program, [JSON.stringify(setup)], { execArgv: [...execArgv], serialization: "advanced", signal });
  const exited = new Promise((resolve) => {
    // An error rejects the call in flight, if there is one.
    child.on("error", () => {}).once("exit", (code, name) => resolve(name ?? code));
  });
  const waiting: ((result: unknown) => void)[] = [];
  const onReply = ({ result }: { result: unknown }) => waiting.shift()?.(result);
  child.on("message", onlyOwn(onReply));
  const reply = async () => {
    const failed = exited.then((how) => Promise.reject(new Error(`its process ended with ${how}`)));
    const answered = new Promise((resolve) => waiting.push(resolve));
    return Promise.race([answered, failed]);
  };
  const remote = (method: string) => (argument?: unknown) => {
    child.send(enclose({ method, argument }));
    return reply();
  };
  const methods = (await reply()) as string[];
  return {
    ...(Object.fromEntries(methods.map((method) => [method, remote(method)])) as Subject),
    kill: () => void child.kill("SIGKILL"),
    async [Symbol.asyncDispose]() {
      if (child.connected) child.disconnect();
      await exited;
    },
  };
}

/** Starts a subject or a server for each item, one after the other. Disposing of the list disposes of all. */
export async function startEach<Item, Subject extends AsyncDisposable>(
  items: readonly Item[],
  start: (item: Item, at: number) => Promise<Subject>,
): Promise<Subject[] & AsyncDisposable> {
  const subjects: Subject[] = [];
  const dispose = async () => void (await Promise.all(subjects.map((subject) => subject[Symbol.asyncDispose]())));
  try {
    for (const [at, item] of items.entries()) subjects.push(await start(item, at));
  } catch (error) {
    await dispose();
    throw error;
  }
  return Object.assign(subjects, { [Symbol.asyncDispose]: dispose });
}

/** The setup that {@link forkSubject} has passed to this process. */
export function setupOf<Setup>(): Setup {
  return JSON.parse(process.argv[2] ?? "");
}

/** Opens the subject of this process, and serves the calls of the parent until it disconnects. */
export async function serveSubject<Setup>(
  open: (setup: Setup) => Promise<{ stop(): Promise<unknown> }>,
): Promise<void> {
  const disconnected = once(process, "disconnect");
  const subject = await open(setupOf<Setup>());
  const send = (result: unknown) => process.connected && process.send?.(enclose({ result }));
  // Errors are left unhandled: they are printed and crash the process, which the parent reports.
  const onCall = async ({ method, argument }: { method: string; argument: never }) => {
    send(await (subject as Methods)[method]?.(argument));
  };
  process.on("message", onlyOwn(onCall));
  send(Object.keys(subject));
  await disconnected;
  await subject.stop();
  process.exit();
}
