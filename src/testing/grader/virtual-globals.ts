import { AsyncLocalStorage } from "node:async_hooks";
import { createRequire, syncBuiltinESMExports } from "node:module";
import { format } from "node:util";
import type { Random } from "../../base/random.ts";
import { MAX_TIMER_MS } from "../../timers.ts";
import { BEGIN_MS } from "../simulator/sim-clock.ts";

/** The time, randomness and console of one incarnation of a peer. */
export interface Host {
  readonly peer: number | undefined;
  readonly random: Random;
  /** Milliseconds since the start of the run. */
  now(): number;
  /** @returns a function that cancels the task. */
  after(ms: number, task: () => void): () => void;
  log(text: string): void;
}

/** The host of the running code. Code without one gets Node's own functions. */
export const hosts = new AsyncLocalStorage<Host | undefined>();

/** An immediate takes some time, so that a loop of them reaches a deadline. */
const IMMEDIATE_MS = 0.001;

/** The timers that were converted to numbers, with which they can be cleared. */
const numbered: Timer[] = [];

/** Node's `Timeout` and `Immediate`. A reference means nothing, since the test decides when the run ends. */
class Timer {
  readonly #set: () => () => void;
  #cancel: (() => void) | undefined;
  #hasRef = true;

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
    return numbered.push(this);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** As in Node.js, a delay is whole, and 1 if it is out of range. */
function delayOf(ms: unknown): number {
  return Number(ms) >= 1 && Number(ms) <= MAX_TIMER_MS ? Math.trunc(Number(ms)) : 1;
}

function clear(_: Host, timer: unknown): void {
  (timer instanceof Timer ? timer : numbered[Number(timer) - 1])?.close();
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

function fill<View extends ArrayBufferView>({ random }: Host, view: View): View {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  bytes.set(bytes.map(() => random() * 256));
  return view;
}

/** Passes the result to the callback, if the last argument is one. */
function deliver(host: Host, args: unknown[], result: unknown): unknown {
  const callback = args.at(-1);
  return typeof callback === "function" ? void host.after(IMMEDIATE_MS, () => callback(null, result)) : result;
}

const wall = (host: Host) => Math.floor(BEGIN_MS + host.now());
const nanoseconds = (host: Host) => Math.round(host.now() * 1e6);

/** Replaces functions of `target` with ones that use the caller's host. They keep their properties. */
function replace(target: object, virtuals: Record<string, (host: Host, ...args: never[]) => unknown>): void {
  for (const [name, virtual] of Object.entries(virtuals)) {
    const value = new Proxy(Reflect.get(target, name) as () => unknown, {
      apply(real, self, args: never[]) {
        const host = hosts.getStore();
        return host === undefined ? Reflect.apply(real, self, args) : virtual(host, ...args);
      },
    });
    Object.defineProperty(target, name, { value, writable: true, configurable: true });
  }
}

let isInstalled = false;

/** Makes this thread's timers, clocks, random numbers and console virtual for code that has a host. */
export function installVirtualGlobals(): void {
  if (isInstalled) return;
  isInstalled = true;
  const builtIn = createRequire(import.meta.url);
  const promises = builtIn("node:timers/promises");
  for (const target of [globalThis, builtIn("node:timers")]) {
    replace(target, {
      setTimeout: (host, task, ms, ...args) => new Timer(host, delayOf(ms), false, task, args),
      setInterval: (host, task, ms, ...args) => new Timer(host, delayOf(ms), true, task, args),
      setImmediate: (host, task, ...args) => new Timer(host, IMMEDIATE_MS, false, task, args),
      clearTimeout: clear,
      clearInterval: clear,
      clearImmediate: clear,
    });
  }
  // `promisify(setTimeout)` returns these too.
  replace(promises, {
    setTimeout: (host, ms, value, options) => wait(host, delayOf(ms), value, options),
    setImmediate: (host, value, options) => wait(host, IMMEDIATE_MS, value, options),
    async *setInterval(host, ms, value, options) {
      for (let due = host.now() + delayOf(ms); ; due += delayOf(ms)) {
        yield await wait(host, Math.max(0, due - host.now()), value, options);
      }
    },
  });
  replace(promises.scheduler, {
    wait: (host, ms, options) => wait(host, delayOf(ms), undefined, options),
    yield: (host) => wait(host, IMMEDIATE_MS, undefined),
  });
  replace(AbortSignal, {
    timeout(host, ms) {
      const controller = new AbortController();
      const reason = () => new DOMException("The operation was aborted due to timeout", "TimeoutError");
      host.after(delayOf(ms), () => controller.abort(reason()));
      return controller.signal;
    },
  });

  replace(Date, { now: wall });
  replace(globalThis, { Date: (host) => new Date(wall(host)).toString() });
  globalThis.Date = new Proxy(Date, {
    construct(real, args, target) {
      const host = hosts.getStore();
      return Reflect.construct(real, host === undefined || args.length > 0 ? args : [wall(host)], target);
    },
  });
  const { performance: clock } = builtIn("node:perf_hooks");
  replace(clock, { now: (host) => host.now() });
  const { timeOrigin } = clock;
  Object.defineProperty(clock, "timeOrigin", { get: () => (hosts.getStore() === undefined ? timeOrigin : BEGIN_MS) });
  replace(builtIn("node:process").hrtime, { bigint: (host) => BigInt(nanoseconds(host)) });
  replace(process, {
    hrtime(host, [seconds, rest]: [number, number] = [0, 0]) {
      const passed = nanoseconds(host) - seconds * 1e9 - rest;
      return [Math.floor(passed / 1e9), passed % 1e9];
    },
    uptime: (host) => host.now() / 1_000,
    exit() {
      throw new Error("process.exit() would end the tester too");
    },
  });

  replace(Math, { random: (host) => host.random() });
  const randomUUID = ({ random }: Host) =>
    "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx".replace(/x/g, () => Math.floor(random() * 16).toString(16));
  replace(crypto, { getRandomValues: fill, randomUUID });
  replace(builtIn("node:crypto"), {
    randomInt(host, ...args: unknown[]) {
      const [max = 0, min = 0] = args.filter((arg) => typeof arg === "number").reverse();
      return deliver(host, args, min + Math.floor(host.random() * (max - min)));
    },
    randomBytes: (host, ...args: unknown[]) => deliver(host, args, fill(host, Buffer.alloc(Number(args[0])))),
    randomUUID,
  });

  const log = (host: Host, ...args: unknown[]) => host.log(format(...args));
  replace(console, { log, info: log, debug: log, warn: log, error: log });
  const write = (host: Host, text: unknown) => host.log(String(text).trimEnd()) ?? true;
  for (const stream of [process.stdout, process.stderr]) replace(stream, { write });
  syncBuiltinESMExports();
}
