import crypto from "node:crypto";
import Module from "node:module";
import { performance } from "../../../timers.ts";
import { BEGIN_MS } from "../simulator/sim-clock.ts";
import { currentHost, type Host } from "./host.ts";
import { fillFrom, replaceReadings } from "./readings.ts";
import { replace } from "./replace.ts";
import { IMMEDIATE_MS, replaceTimers, withoutFakeTimers } from "./timers.ts";

let areImportsBound = false;

/**
 * Makes this thread's timers, clocks and random numbers virtual for code that has a host. A further call replaces those
 * that were exchanged in the meantime, as by fake timers.
 */
export function installGlobals(): void {
  // Only once: `replaceReadings` wraps these functions too, so each would wrap the other's proxy again and again.
  if (!areImportsBound) replaceRandomBytes();
  replaceReadings();
  replaceProcessClocks();
  if (!areImportsBound) {
    areImportsBound = true;
    withoutFakeTimers(() => {
      replaceTimers();
      Module.syncBuiltinESMExports();
    });
  }
  replaceTimers();
}

function replaceProcessClocks(): void {
  const nanoseconds = (host: Host) => Math.round(host.now() * 1e6);
  replace(process.hrtime, currentHost, { bigint: (host) => BigInt(nanoseconds(host)) });
  replace(process, currentHost, {
    hrtime(host, [seconds, rest]: [number, number] = [0, 0]) {
      const passed = nanoseconds(host) - seconds * 1e9 - rest;
      return [Math.floor(passed / 1e9), passed % 1e9];
    },
    uptime: (host) => host.now() / 1_000,
  });
  if (Object.hasOwn(globalThis.performance, "timeOrigin")) return;
  const get = () => (currentHost() === undefined ? performance.timeOrigin : BEGIN_MS);
  Object.defineProperty(globalThis.performance, "timeOrigin", { get, configurable: true });
}

function replaceRandomBytes(): void {
  replace(crypto, currentHost, {
    randomInt(host, ...args: unknown[]) {
      const [max = 0, min = 0] = args.filter((arg) => typeof arg === "number").reverse();
      return deliver(host, args, min + Math.floor(host.random() * (max - min)));
    },
    randomBytes: (host, ...args: unknown[]) => deliver(host, args, fillFrom(host, Buffer.alloc(Number(args[0])))),
  });
}

/** Passes the result to the callback, if the last argument is one. */
function deliver(host: Host, args: unknown[], result: unknown): unknown {
  const callback = args.at(-1);
  return typeof callback === "function" ? void host.after(IMMEDIATE_MS, () => callback(null, result)) : result;
}
