import crypto from "node:crypto";
import perfHooks from "node:perf_hooks";
import { commandTime } from "../../machine/command-clock.ts";
import { commandRandom, fillFromCommand, uuidOf } from "../../machine/replace-clocks.ts";
import { BEGIN_MS } from "../simulator/sim-clock.ts";
import { currentHost, type Host, hosts } from "./host.ts";
import { intercept, replace } from "./replace.ts";

/** What code reads from clocks and sources of randomness. Whatever is missing or returns undefined is real. */
interface Readings {
  /** For `Date`. */
  wall(): number | undefined;
  /** For `performance.now`. */
  now?(): number | undefined;
  random?(): number | undefined;
  /** Fills the view with random bytes. @returns whether it has. */
  fill?(view: ArrayBufferView): boolean;
}

/** What a state machine reads, exactly as in a thread of its own. */
export const COMMAND_READINGS: Readings = {
  wall: commandTime,
  now: commandTime,
  random: commandRandom,
  fill: fillFromCommand,
};

const HOST_READINGS: Readings = {
  wall() {
    const host = currentHost();
    return host && Math.floor(BEGIN_MS + host.now());
  },
  now: () => currentHost()?.now(),
  random: () => currentHost()?.random(),
  fill(view) {
    const host = currentHost();
    if (host !== undefined) fillFrom(host, view);
    return host !== undefined;
  },
};

let readings = HOST_READINGS;

/** Runs code without a host, and with the given readings until it returns. */
export function withReadings<Result>(given: Readings, code: () => Result): Result {
  replaceReadings();
  const release = holdVirtualTime();
  const outer = readings;
  readings = given;
  try {
    return hosts.run(undefined, code);
  } finally {
    readings = outer;
    release();
  }
}

/** Fills the view with the host's random bytes. */
export function fillFrom<View extends ArrayBufferView>({ random }: Host, view: View): View {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  bytes.set(bytes.map(() => random() * 256));
  return view;
}

const itself = <Value>(value: Value) => value;

function drawUuid(): string | undefined {
  const bytes = new Uint8Array(16);
  return readings.fill?.(bytes) ? uuidOf(bytes) : undefined;
}

/** Replaces the functions that {@link Readings} stand for, except the class `Date`; see {@link holdVirtualTime}. */
export function replaceReadings(): void {
  replace(Date, () => readings.wall(), { now: itself });
  // A test environment may have a `performance` of its own.
  for (const owner of [perfHooks.performance, performance]) replace(owner, () => readings.now?.(), { now: itself });
  replace(Math, () => readings.random?.(), { random: itself });
  for (const owner of [crypto, crypto.webcrypto]) replace(owner, drawUuid, { randomUUID: itself });
  // `getRandomValues` of `node:crypto` delegates to this one.
  intercept(crypto.webcrypto, "getRandomValues", {
    apply: (real, self, args) =>
      ArrayBuffer.isView(args[0]) && readings.fill?.(args[0]) ? args[0] : Reflect.apply(real, self, args),
  });
}

let holds = 0;
/** Each undoes one replacement of `Date`. There are several if fake timers came or went during a hold. */
const undos: (() => void)[] = [];

/**
 * Replaces the class `Date` until all holds are released. Other code could notice it if this or the tracking of hosts stayed:
 * libraries keep tables by constructor, and an `AsyncLocalStorage` slows every promise.
 * @returns the function that releases the hold. Call it once.
 */
export function holdVirtualTime(): () => void {
  holds++;
  replaceDate();
  return () => {
    if (--holds > 0) return;
    for (const undo of undos.splice(0).reverse()) undo();
    hosts.disable();
  };
}

/** Loads a module while `Date` is replaced, so that its subclasses and copies of `Date` can show virtual time later. */
export async function withVirtualDate<Loaded>(load: () => Promise<Loaded>): Promise<Loaded> {
  const release = holdVirtualTime();
  try {
    return await load();
  } finally {
    release();
  }
}

/** The replacement of each class `Date`. It is reused, since a copy from an earlier hold is compared with it. */
const virtualDates = new WeakMap<DateConstructor, DateConstructor>();

function replaceDate(): void {
  const Real = Date;
  globalThis.Date = virtualDates.get(Real) ?? Real;
  intercept(globalThis, "Date", {
    apply() {
      const time = readings.wall();
      return time === undefined ? Real() : new Real(time).toString();
    },
    construct(_, args, Class) {
      const time = args.length === 0 ? readings.wall() : undefined;
      return Reflect.construct(Real, time === undefined ? args : [time], Class);
    },
  });
  const Virtual = Date;
  if (Virtual === Real) return;
  virtualDates.set(Real, Virtual);
  if (Real.prototype.constructor === Real) Real.prototype.constructor = Virtual;
  undos.push(() => {
    // Fake timers that have replaced it will put it back.
    if (Date !== Virtual) return;
    globalThis.Date = Real;
    if (Real.prototype.constructor === Virtual) Real.prototype.constructor = Real;
  });
}
