import crypto from "node:crypto";
import perfHooks from "node:perf_hooks";
import { commandTime } from "../../machine/command-clock.ts";
import { commandRandom, fillFromCommand, uuidOf } from "../../machine/replace-clocks.ts";
import { BEGIN_MS } from "../simulator/sim-clock.ts";
import { currentHost, type Host, hosts, trackHosts } from "./host.ts";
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
  const release = trackHosts();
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

/** Replaces the functions that {@link Readings} stand for. */
export function replaceReadings(): void {
  replaceDate();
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

/** The replacement of each class `Date`. Fake timers have their own class, and may put back the original. */
const virtualDates = new WeakMap<DateConstructor, DateConstructor>();

/**
 * The replacement is permanent, since a subclass or a copy of the constructor keeps the class that was global when it was
 * made. A date's `constructor` stays the global class, with which libraries compare it.
 */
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
  virtualDates.set(Real, Date);
  if (Real.prototype.constructor === Real) Real.prototype.constructor = Date;
}
