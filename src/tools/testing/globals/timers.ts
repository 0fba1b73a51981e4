import timers, * as timerImports from "node:timers";
import promises, * as promiseImports from "node:timers/promises";
import { format } from "node:util";
import { NODE_CLOCK } from "../../../base/time/clock.ts";
import { refuseTimer } from "../../../machine/clock/command-refusals.ts";
import { clearTimeout, MAX_TIMER_MS, setTimeout } from "../../../timers.ts";
import { currentHost, type Host } from "./host.ts";
import { type AnyFunction, intercept, replace } from "./replace.ts";
import { filesOnStack } from "./stack-files.ts";

/** An immediate takes some time, so that a loop of them reaches a deadline. */
export const IMMEDIATE_MS = 0.001;

/** The timers that were converted to numbers, with which they can be cleared. */
const numbered = new Map<number, Timer>();
/** Far above the numbers of real timers. */
let lastNumber = 2 ** 48;

/** The host of a timer that is set again: its own or, once that has ended, the caller's. Undefined for real time. */
function nextHost(own: Host | undefined): Host | undefined {
  return own === undefined || own.hasEnded ? currentHost() : own;
}

/** Node's `Timeout` and `Immediate`. In virtual time a reference means nothing, since the test decides when the run ends. */
class Timer {
  readonly #ms: number;
  readonly #fire: () => void;
  #host: Host | undefined;
  /** Undefined once the timer is cleared. */
  #cancel: (() => void) | undefined;
  /** Takes the place of the virtual timer after a refresh outside any host. */
  #real: NodeJS.Timeout | undefined;
  #hasRef = true;
  #number: number | undefined;

  constructor(host: Host, ms: number, repeats: boolean, task: unknown, args: unknown[]) {
    if (typeof task !== "function") throw new TypeError(`A timer needs a function, but got ${format("%O", task)}`);
    this.#ms = ms;
    this.#fire = () => {
      if (repeats) this.refresh();
      task.apply(this, args);
    };
    this.#set(host);
  }

  refresh(): this {
    if (this.#cancel === undefined) return this;
    this.#cancel();
    this.#set(nextHost(this.#host));
    return this;
  }

  #set(host: Host | undefined): void {
    this.#host = host;
    this.#real = host ? undefined : setTimeout(this.#fire, this.#ms);
    this.#cancel = host ? host.after(this.#ms, this.#fire) : () => clearTimeout(this.#real);
    if (!this.#hasRef) this.#real?.unref();
  }

  close(): this {
    this.#cancel?.();
    this.#cancel = undefined;
    if (this.#number !== undefined) numbered.delete(this.#number);
    return this;
  }

  ref(): this {
    this.#hasRef = true;
    this.#real?.ref();
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    this.#real?.unref();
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

function wait(clock: Pick<Host, "after">, ms: number, value: unknown, { signal }: Abortable = {}): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const abort = () => {
      cancel();
      const error = new Error("The operation was aborted", { cause: signal?.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    };
    const cancel = clock.after(ms, () => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
    if (signal?.aborted) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

/** The `setInterval` of `node:timers/promises`. If its host ends between two ticks, it begins again in the caller's time. */
async function* ticks(first: Host, ms: number, value: unknown, options?: Abortable): AsyncGenerator<unknown> {
  for (let host = nextHost(first); ; host = nextHost(host)) {
    const clock = host ?? NODE_CLOCK;
    for (let due = clock.now() + ms; nextHost(host) === host; due += ms) {
      yield await wait(clock, Math.max(0, due - clock.now()), value, options);
    }
  }
}

/** A state machine's command has no host, and must not get a real timer instead. */
function hostOfTimer(_callee: AnyFunction, name: string): Host | undefined {
  refuseTimer(name);
  return currentHost();
}

function hostOfCaller(callee: AnyFunction, name: string): Host | undefined {
  const host = hostOfTimer(callee, name);
  return host?.allowsIo && filesOnStack(1, callee)[0]?.startsWith("node:") ? undefined : host;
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
  replace(promises, hostOfTimer, {
    setTimeout: (host, ms, value, options) => wait(host, delayOf(ms), value, options),
    setImmediate: (host, value, options) => wait(host, IMMEDIATE_MS, value, options),
    setInterval: (host, ms, value, options) => ticks(host, delayOf(ms), value, options),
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
