import { type Readings, SourceProxies } from "../../../machine/clock/sources.ts";
import { BEGIN_MS } from "../simulator/sim-clock.ts";
import { currentHost, type Host, hosts } from "./host.ts";

export { COMMAND_READINGS } from "../../../machine/clock/replace-clocks.ts";

const HOST_READINGS: Readings = {
  wall() {
    const host = currentHost();
    return host && Math.floor(BEGIN_MS + host.now()) + (host.wallOffsetMs?.() ?? 0);
  },
  now: () => currentHost()?.now(),
  random: () => currentHost()?.random(),
  fill(view) {
    const host = currentHost();
    if (host === undefined || !ArrayBuffer.isView(view)) return false;
    fillFrom(host, view);
    return true;
  },
};

let readings = HOST_READINGS;
const proxies = new SourceProxies(() => readings);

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

/** Replaces the functions that {@link Readings} stand for, except the class `Date`; see {@link holdVirtualTime}. */
export function replaceReadings(): void {
  proxies.replaceFunctions();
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
  const undoDate = proxies.replaceDate();
  if (undoDate !== undefined) undos.push(undoDate);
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
