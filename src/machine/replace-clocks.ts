import crypto from "node:crypto";
import Module from "node:module";
import { commandTime, commandWord } from "./command-clock.ts";

let isDone = false;

/**
 * Replaces this thread's clocks and random number sources with ones that are deterministic while a command runs, and
 * behave as usual otherwise. Call it before loading a state machine's module, which may capture these functions.
 */
export function replaceClocks(): void {
  if (isDone) return;
  isDone = true;
  replaceTime();
  replaceRandom();
  // Some versions of Deno lack the named export, and would fail before flotilla can refuse them.
  Module.syncBuiltinESMExports();
}

/** The command's next random number in [0, 1); undefined between commands. */
export function commandRandom(): number | undefined {
  const high = commandWord();
  return high === undefined ? undefined : ((high >>> 5) * 2 ** 26 + ((commandWord() ?? 0) >>> 6)) / 2 ** 53;
}

function replaceRandom(): void {
  replace(Math, "random", (real) => () => commandRandom() ?? real());
  const { webcrypto } = crypto;
  for (const owner of [crypto, webcrypto]) {
    replace(owner, "randomUUID", (real) => (...options: []) => {
      const bytes = new Uint8Array(16);
      return fillFromCommand(bytes) ? uuidOf(bytes) : real.apply(owner, options);
    });
  }
  // `getRandomValues` of `node:crypto` delegates to this one.
  replace(webcrypto, "getRandomValues", (real) => (array: Uint8Array<ArrayBuffer>) => {
    return fillFromCommand(array) ? array : real.call(webcrypto, array);
  });
}

/** Replaces only the clocks. They are frozen from `beginCommand` to `endCommand`. */
export function replaceTime(): void {
  replaceDate();
  replace(performance, "now", (real) => () => commandTime() ?? real.call(performance));
}

function replace<Owner extends object, Name extends keyof Owner>(
  owner: Owner,
  name: Name,
  make: (real: Owner[Name]) => unknown,
): void {
  Object.defineProperty(owner, name, { value: make(owner[name]), configurable: true, writable: true });
}

function replaceDate(): void {
  const Real = Date;
  replace(Real, "now", (real) => () => commandTime() ?? real());
  const Replaced = new Proxy(Real, {
    construct: (_, args, Class) => Reflect.construct(Real, args.length === 0 ? [Real.now()] : args, Class),
    apply: () => new Real(Real.now()).toString(),
  });
  replace(Real.prototype as { constructor: unknown }, "constructor", () => Replaced);
  replace(globalThis, "Date", () => Replaced);
}

/** Fills an array with the command's random numbers. @returns false between commands */
export function fillFromCommand(array: ArrayBufferView): boolean {
  const first = commandWord();
  if (first === undefined) return false;
  const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
  for (let at = 0, word = first; at < bytes.length; at++, word >>>= 8) {
    if (at > 0 && at % 4 === 0) word = commandWord() ?? 0;
    bytes[at] = word;
  }
  return true;
}

/** Formats the bytes as a version 4 UUID. */
export function uuidOf(bytes: Uint8Array): `${string}-${string}-${string}-${string}-${string}` {
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  const hex = Buffer.from(bytes).toString("hex");
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}
