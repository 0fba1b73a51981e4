import timers, * as timerImports from "node:timers";
import promises, * as promiseImports from "node:timers/promises";
import { format } from "node:util";
import { MAX_TIMER_MS } from "../../timers.ts";
import { currentHost, type Host } from "./host.ts";
import { type AnyFunction, intercept, replace } from "./replace.ts";

/** An immediate takes some time, so that a loop of them reaches a deadline. */
export const IMMEDIATE_MS = 0.001;

/** The timers that were converted to numbers, with which they can be cleared. */
const numbered = new Map<number, Timer>();
/** Far above the numbers of real timers. */
let lastNumber = 2 ** 48;

/** Node's `Timeout` and `Immediate`. A reference means nothing, since the test decides when the run ends. */
class Timer {
  readonly #set: () => () => void;
  #cancel: (() => void) | undefined;
  #hasRef = true;
  #number: number | undefined;

  constructor(host: Host, ms: number, repeats: boolean, task: unknown, args: unknown[]) {
    if (typeof task !== "function") throw new TypeError(`A timer needs a function, but got ${format("%O", task)}`);
    this.#set = () =>
      host.after(ms, () => {
        if (repeats) this.refresh();
        task.apply(this, args);
      });
    this.#cancel = this.#set();
  }

  refresh(): this {
    this.#cancel?.();
    this.#cancel &&= this.#set();
    return this;
  }

  close(): this {
    this.#cancel?.();
    this.#cancel = undefined;
    if (this.#number !== undefined) numbered.delete(this.#number);
    return this;
  }

  ref(): this {
    this.#hasRef = true;
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    return this;
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  [Symbol.toPrimitive](): number {
    this.#number ??= ++lastNumber;
    numbered.set(this.#number, this);
    return this.#number;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** As in Node.js, a delay is whole, and 1 if it is out of range. */
function delayOf(ms: unknown): number {
  return Number(ms) >= 1 && Number(ms) <= MAX_TIMER_MS ? Math.trunc(Number(ms)) : 1;
}

/** A timer is cleared according to its own kind, wherever the caller runs. */
function clear(real: AnyFunction, self: unknown, args: unknown[]): void {
  const [given] = args;
  const timer = typeof given === "number" || typeof given === "string" ? numbered.get(Number(given)) : given;
  if (timer instanceof Timer) timer.close();
  else Reflect.apply(real, self, args);
}

interface Abortable {
  readonly signal?: AbortSignal;
}

function wait(host: Host, ms: number, value: unknown, { signal }: Abortable = {}): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const abort = () => {
      cancel();
      const error = new Error("The operation was aborted", { cause: signal?.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    };
    const cancel = host.after(ms, () => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
    if (signal?.aborted) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

function isCalledByNode(callee: AnyFunction): boolean {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.stackTraceLimit = 1;
  Error.prepareStackTrace = (_, [caller]) => caller?.getFileName();
  const trace: { stack?: unknown } = {};
  Error.captureStackTrace(trace, callee);
  const file = String(trace.stack);
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return file.startsWith("node:");
}

function hostOfCaller(callee: AnyFunction): Host | undefined {
  const host = currentHost();
  return host?.allowsIo && isCalledByNode(callee) ? undefined : host;
}

/** Makes the timers virtual for code that has a host. */
export function replaceTimers(): void {
  for (const target of [globalThis, timers]) {
    replace(target, hostOfCaller, {
      setTimeout: (host, task, ms, ...args) => new Timer(host, delayOf(ms), false, task, args),
      setInterval: (host, task, ms, ...args) => new Timer(host, delayOf(ms), true, task, args),
      setImmediate: (host, task, ...args) => new Timer(host, IMMEDIATE_MS, false, task, args),
    });
    for (const name of ["clearTimeout", "clearInterval", "clearImmediate"]) intercept(target, name, { apply: clear });
  }
  // `promisify(setTimeout)` returns these too.
  replace(promises, currentHost, {
    setTimeout: (host, ms, value, options) => wait(host, delayOf(ms), value, options),
    setImmediate: (host, value, options) => wait(host, IMMEDIATE_MS, value, options),
    async *setInterval(host, ms, value, options) {
      for (let due = host.now() + delayOf(ms); ; due += delayOf(ms)) {
        yield await wait(host, Math.max(0, due - host.now()), value, options);
      }
    },
  });
  replace(promises.scheduler, currentHost, {
    wait: (host, ms, options) => wait(host, delayOf(ms), undefined, options),
    yield: (host) => wait(host, IMMEDIATE_MS, undefined),
  });
  replace(AbortSignal, currentHost, {
    timeout(host, ms) {
      const controller = new AbortController();
      const reason = () => new DOMException("The operation was aborted due to timeout", "TimeoutError");
      host.after(delayOf(ms), () => controller.abort(reason()));
      return controller.signal;
    },
  });
}

/** Runs code while the modules of timers export what their named imports are bound to. A fake that was bound would outlast its test. */
export function withoutFakeTimers(code: () => void): void {
  const modules: [object, object][] = [
    [timers, timerImports],
    [promises, promiseImports],
  ];
  const fakes = modules.flatMap(([owner, imports]) =>
    Object.entries(imports)
      .map(([name, bound]) => ({ owner, name, bound, fake: Reflect.get(owner, name) }))
      .filter(({ bound, fake }) => typeof bound === "function" && fake !== bound),
  );
  for (const { owner, name, bound } of fakes) Reflect.set(owner, name, bound);
  code();
  for (const { owner, name, fake } of fakes) Reflect.set(owner, name, fake);
}
