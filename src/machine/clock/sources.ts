import crypto from "node:crypto";
import perfHooks from "node:perf_hooks";
import timers from "node:timers";

// The sources of time and randomness that commands, objects' methods and code in virtual time read. A command must
// not use `process.hrtime` or `randomBytes`, which only testing/globals/install.ts makes virtual.

/** What the sources return. A source stays real while its reading is missing or returns undefined. */
export interface Readings {
  /** Milliseconds since 1970, for `Date`, `Temporal.Now` and `Intl.DateTimeFormat`. */
  wall(): number | undefined;
  /** For `performance.now`. */
  now?(): number | undefined;
  random?(): number | undefined;
  /** Fills the view with random bytes. @returns whether it has. */
  fill?(view: ArrayBufferView): boolean;
  /** Names the running code if the functions of `node:crypto` whose randomness is always real must throw in it. */
  refusesEntropyIn?(): string | undefined;
  /** Told of each `new Date` with its arguments, and of each `Date()` with undefined. */
  onDate?(args: readonly unknown[] | undefined): void;
}

type Callable = (...args: unknown[]) => unknown;
/** Answers a call of a source, or returns undefined to leave it to the real function. */
type Read = (readings: Readings, args: unknown[], real: Callable, self: unknown) => unknown;

const FORMATTER = { format: formatNow, formatToParts: formatNow };

const IN_BYTES = "crypto.getRandomValues(new Uint8Array(size))";
const IN_COMMAND = "a value that the caller has generated and put into the command";
/** The numbers that a constructor draws follow from the cluster's id, and so are no secret. */
const IN_OPTIONS = "a value from the machine's options, or draw it in the first command with crypto.getRandomValues()";
/** Deprecated names of `randomBytes`. */
const ALIASES = ["pseudoRandomBytes", "prng", "rng"];
/** The functions of `node:crypto` that give each peer another value, each with what to use instead. */
const ENTROPY = {
  ...Object.fromEntries(["randomBytes", ...ALIASES].map((name) => [name, `Buffer.from(${IN_BYTES})`])),
  randomFill: "crypto.getRandomValues(array)",
  randomFillSync: "crypto.getRandomValues(array)",
  randomInt: "Math.random(), or crypto.getRandomValues() if the number must be unpredictable",
  randomUUIDv7: "crypto.randomUUID()",
  generateKeySync: `crypto.createSecretKey(${IN_BYTES})`,
  generateKeyPairSync: IN_COMMAND,
  generatePrimeSync: IN_COMMAND,
};
const REFUSALS = Object.fromEntries(Object.entries(ENTROPY).map(([name, instead]) => [name, refusal(name, instead)]));

/** The functions by their owners, which are looked up each time: fake timers and polyfills exchange them. */
const SOURCES: readonly (readonly [owner: () => object | undefined, reads: Record<string, Read>])[] = [
  [() => Date, { now: (readings) => readings.wall() }],
  [() => (isIntlFaked() ? undefined : Intl.DateTimeFormat.prototype), FORMATTER],
  [
    () => (typeof Temporal === "undefined" ? undefined : Temporal.Now),
    {
      instant: instantNow,
      zonedDateTimeISO: zonedNow,
      plainDateTimeISO: (readings, args) => zonedNow(readings, args)?.toPlainDateTime(),
      plainDateISO: (readings, args) => zonedNow(readings, args)?.toPlainDate(),
      plainTimeISO: (readings, args) => zonedNow(readings, args)?.toPlainTime(),
    },
  ],
  [() => perfHooks.performance, { now: (readings) => readings.now?.() }],
  // A test environment may have a `performance` of its own.
  [() => performance, { now: (readings) => readings.now?.() }],
  [() => Math, { random: (readings) => readings.random?.() }],
  [() => crypto, { randomUUID: drawUuid }],
  [cryptoWithAliases, REFUSALS],
  // `getRandomValues` of `node:crypto` delegates to this one.
  [() => crypto.webcrypto, { randomUUID: drawUuid, getRandomValues: drawValues }],
];

/** Fake timers give each formatter its own methods, which pass the fake time to the real ones. */
function isIntlFaked(): boolean {
  return !Object.hasOwn(Intl.DateTimeFormat.prototype ?? {}, "format");
}

function formatNow(readings: Readings, [date]: unknown[], real: Callable, formatter: unknown): unknown {
  const time = date === undefined ? readings.wall() : undefined;
  return time === undefined ? undefined : real.call(formatter, time);
}

function instantNow(readings: Readings) {
  const time = readings.wall();
  return time === undefined ? undefined : Temporal.Instant.fromEpochMilliseconds(Math.trunc(time));
}

function zonedNow(readings: Readings, [zone]: unknown[]): Temporal.ZonedDateTime | undefined {
  return instantNow(readings)?.toZonedDateTimeISO(zone === undefined ? Temporal.Now.timeZoneId() : (zone as string));
}

/** An alias is a getter that replaces itself with the real function, and so would drop a proxy. */
function cryptoWithAliases(): object {
  for (const name of ALIASES) Reflect.get(crypto, name);
  return crypto;
}

function refusal(name: string, instead: string): Read {
  return (readings) => {
    const code = readings.refusesEntropyIn?.();
    if (code === undefined) return undefined;
    const advice = code === "a command" ? instead : IN_OPTIONS;
    throw new Error(`crypto.${name} cannot be used in ${code}, since each peer would get another value: use ${advice}`);
  };
}

function drawValues(readings: Readings, [view]: unknown[]): unknown {
  return readings.fill?.(view as ArrayBufferView) ? view : undefined;
}

/** A version 4 UUID. */
function drawUuid(readings: Readings): string | undefined {
  const bytes = new Uint8Array(16);
  if (!readings.fill?.(bytes)) return undefined;
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  const hex = Buffer.from(bytes).toString("hex");
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/** Replaces this thread's sources with proxies. A repeated call replaces only what was exchanged in the meantime. */
export class SourceProxies {
  readonly #readings: () => Readings;
  /** Maps each function to its proxy, and each proxy to itself. So a captured proxy equals any later one. */
  readonly #proxies = new WeakMap<object, object>();

  /** @param readings is asked whenever a source is read. */
  constructor(readings: () => Readings) {
    this.#readings = readings;
  }

  /** Replaces all sources but the class `Date`. */
  replaceFunctions(): void {
    for (const [ownerOf, reads] of SOURCES) {
      const owner = ownerOf();
      if (owner !== undefined) this.#replace(owner, reads);
    }
    if (!isIntlFaked()) return;
    Intl.DateTimeFormat = this.#proxyOf(Intl.DateTimeFormat, {
      apply: (Fake, _, args) => this.#replace(Fake(...args), FORMATTER),
      construct: (Fake, args) => this.#replace(new Fake(...args), FORMATTER),
    });
  }

  /** Calls `onCall` before each call of these timers, whether global or imported. It may throw. */
  watchTimers(names: readonly string[], onCall: (name: string) => void): void {
    const reads = Object.fromEntries(names.map((name) => [name, () => onCall(name)]));
    for (const owner of [globalThis, timers, timers.promises]) this.#replace(owner, reads);
  }

  /** Replaces the class `Date`. @returns a function that undoes this, or undefined if it was replaced already. */
  replaceDate(): (() => void) | undefined {
    const Real = Date;
    const Replaced = this.#proxyOf(Real, {
      apply: () => {
        this.#readings().onDate?.(undefined);
        const time = this.#readings().wall();
        return time === undefined ? Real() : new Real(time).toString();
      },
      construct: (_, args, Class) => {
        const readings = this.#readings();
        readings.onDate?.(args);
        const time = args.length === 0 ? readings.wall() : undefined;
        return Reflect.construct(Real, time === undefined ? args : [time], Class);
      },
    });
    if (Replaced === Real) return undefined;
    exchangeDate(Real, Replaced);
    return () => exchangeDate(Replaced, Real);
  }

  #replace(owner: object, reads: Record<string, Read>): object {
    for (const [name, read] of Object.entries(reads)) {
      // A formatter's `format` is a getter that returns a bound function.
      const { get } = Object.getOwnPropertyDescriptor(owner, name) ?? {};
      const current = get ?? Reflect.get(owner, name);
      if (typeof current !== "function" || this.#proxies.get(current) === current) continue;
      const proxyOf = (source: Callable) =>
        this.#proxyOf(source, {
          apply: (real, self, args) => read(this.#readings(), args, real, self) ?? Reflect.apply(real, self, args),
        });
      const replacement = get
        ? { get: this.#proxyOf(get, { apply: (_, self) => proxyOf(get.call(self)) }) }
        : { value: proxyOf(current), writable: true };
      Object.defineProperty(owner, name, { ...replacement, configurable: true });
    }
    return owner;
  }

  #proxyOf<Target extends object>(target: Target, handler: ProxyHandler<Target>): Target {
    const known = this.#proxies.get(target);
    if (known !== undefined) return known as Target;
    const proxy = new Proxy(target, handler);
    this.#proxies.set(target, proxy).set(proxy, proxy);
    return proxy;
  }
}

function exchangeDate(From: DateConstructor, To: DateConstructor): void {
  // Fake timers that have replaced `From` will put it back.
  if (Date !== From) return;
  globalThis.Date = To;
  if (From.prototype.constructor === From) From.prototype.constructor = To;
}
