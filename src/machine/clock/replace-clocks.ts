import { syncBuiltinESMExports } from "node:module";
import perfHooks from "node:perf_hooks";
import { performance, wallNow } from "../../timers.ts";
import {
  commandBytes,
  commandMonotonicTime,
  commandTime,
  commandWord,
  deterministicCode,
  isCommandRunning,
} from "./command-clock.ts";
import { refusePool, refuseTimer, TIMERS } from "./command-refusals.ts";
import { MonotonicWall } from "./monotonic-wall.ts";
import { type Readings, SourceProxies } from "./sources.ts";

/** What a state machine reads while a command runs. */
export const COMMAND_READINGS: Readings = {
  wall: commandTime,
  now: commandMonotonicTime,
  random: commandRandom,
  fill: fillFromCommand,
  refusesEntropyIn: deterministicCode,
};

/** What objects' methods read. They run on one thread only, so their randomness is real. */
export function methodReadings(): Readings {
  let latest = 0;
  // Their time follows a clock that is set back, but `performance.now` is monotonic.
  const now = () => {
    const time = commandTime();
    latest = Math.max(latest, time ?? 0);
    return time === undefined ? undefined : latest;
  };
  return { wall: commandTime, now };
}

/** See {@link setMachineClocks}. */
let machineClocks: Required<Pick<Readings, "wall" | "now">> = { wall: commandTime, now: commandTime };
let isMachineCalling = () => false;

const MACHINE_READINGS: Readings = {
  ...COMMAND_READINGS,
  wall: () => machineClocks.wall(),
  now: () => machineClocks.now(),
};

/** Undefined until {@link replaceClocks} is called. */
let readings: Readings | undefined;
const proxies = new SourceProxies(() => readings ?? COMMAND_READINGS);

/**
 * Replaces this thread's clocks and random number sources with ones that are deterministic while a command runs, and
 * behave as usual otherwise. Call it before loading the user's module, which may capture these functions.
 */
export function replaceClocks(given = readings ?? MACHINE_READINGS): void {
  if (readings === undefined) installProxies();
  readings = given;
}

/** Runs `call` with other readings for some sources. The rest stay as {@link replaceClocks} has set them. */
export function withReadings<Result>(some: Partial<Readings>, call: () => Result): Result {
  const outer = readings ?? MACHINE_READINGS;
  replaceClocks({ ...outer, ...some });
  try {
    return call();
  } finally {
    readings = outer;
  }
}

/** Puts the replacements in place. {@link replaceClocks} repeats it, for the sources that a preload has added. */
export function installProxies(): void {
  proxies.replaceFunctions();
  proxies.replaceDate();
  proxies.watchTimers(TIMERS, refuseTimer);
  syncBuiltinESMExports();
}

/**
 * Sets the clocks that a state machine reads outside its commands, as in a query. There `performance.now` counts from
 * 1970, as it does in a command. Other code in this thread, such as a preload's, keeps the real clocks.
 * @param isCalling whether a call of the state machine is running.
 * @param offsetMs how far the cluster's wall clock is ahead of the system's.
 */
export function setMachineClocks(isCalling: () => boolean, offsetMs = () => 0): void {
  const wall = () => wallNow() + offsetMs();
  const monotonic = new MonotonicWall({ now: performance.now, wall });
  const now = () => {
    const time = commandTime();
    if (time === undefined) return isCalling() ? monotonic.read() : undefined;
    // The log's time may be ahead of the wall clock, and a later query must not read less than this command.
    monotonic.read(time);
    return time;
  };
  machineClocks = { now, wall: () => commandTime() ?? (offsetMs() !== 0 && isCalling() ? wall() : undefined) };
  isMachineCalling = isCalling;
}

/**
 * Makes `performance.timeOrigin` 0 wherever `performance.now` counts from 1970, so that their sum remains the present.
 * Call it before loading the user's module, which may capture the origin.
 */
export function replaceTimeOrigin(): void {
  const get = () => (isCommandRunning() || isMachineCalling() ? 0 : performance.timeOrigin);
  Object.defineProperty(perfHooks.performance, "timeOrigin", { get, configurable: true });
}

/** The command's next random number in [0, 1); undefined between commands. */
function commandRandom(): number | undefined {
  const high = commandWord();
  return high === undefined ? undefined : ((high >>> 5) * 2 ** 26 + ((commandWord() ?? 0) >>> 6)) / 2 ** 53;
}

/** Fills an array with the command's random numbers. @returns false between commands */
function fillFromCommand(array: ArrayBufferView): boolean {
  if (!isCommandRunning()) return false;
  refusePool(array);
  const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
  const keyed = commandBytes(bytes.length);
  if (keyed === undefined) fillFromWords(bytes);
  else bytes.set(keyed);
  return true;
}

/** For calls without a secret. Logged commands depend on the words that it takes, which is one even for no bytes. */
function fillFromWords(bytes: Uint8Array): void {
  for (let at = 0, word = commandWord() ?? 0; at < bytes.length; at++, word >>>= 8) {
    if (at > 0 && at % 4 === 0) word = commandWord() ?? 0;
    bytes[at] = word;
  }
}
