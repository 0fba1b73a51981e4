import { withReadings } from "../../../machine/clock/replace-clocks.ts";
import { callerFile } from "./caller-file.ts";
import { Pulse } from "./pulse.ts";

// Finds calls by which `apply` reads the local time zone. All replicas of a simulation share one zone, so no comparison
// can. Only a call and its arguments are judged, never its result, so the verdict is the same in every zone.

type Call = { readonly self: unknown; readonly args: readonly unknown[] };
type Source = readonly [name: string, owner: () => object, members: string[], isLocal: (call: Call) => boolean];

/** Seconds and milliseconds are the same in all zones. */
const FIELDS = ["FullYear", "Year", "Month", "Date", "Hours", "Minutes"].flatMap((name) => [
  `get${name}`,
  `set${name}`,
]);
/** `toString` is left out, since libraries compare it with "Invalid Date" even when they work in UTC. */
const ALWAYS_LOCAL = [...FIELDS, "getDay", "getTimezoneOffset", "toDateString", "toTimeString"];
/** The functions of `Temporal.Now` whose only parameter is a zone. */
const NOW_IN_ZONE = ["zonedDateTimeISO", "plainDateTimeISO", "plainDateISO", "plainTimeISO"];
const TO_LOCALE = ["toLocaleString", "toLocaleDateString", "toLocaleTimeString"];
const FORMATS = ["format", "formatToParts", "formatRange", "formatRangeToParts"];
/** `Date` reads these texts in UTC, and any other without a zone in the local one. */
const ISO_DATE = /^(\d{4}|[+-]\d{6})(-\d\d){0,2}$/;
/** The search for an offset ends at the next colon, or else a long text of JSON would take quadratic time. */
const ZONE = /(?<![a-z])(Z|UTC?|GMT|[ECMP][SD]T)(?![a-z])|:\d\d?(\.\d+)?\s*([AP]M\s*)?(\d{4}|[^:]*\s)?[+-]\d/i;
/** The real function, whose calls are not watched. */
const { parse } = Date;

/** The formatters that were made without a `timeZone`. */
const localFormats = new WeakSet<object>();
let MarkingFormat: unknown;

/** Each name has a `%` in place of the member. Owners are looked up each time, since fake timers exchange them. */
const SOURCES: readonly Source[] = [
  ["Date.prototype.%", () => Date.prototype, ALWAYS_LOCAL, () => true],
  ["Date.prototype.% without a timeZone", () => Date.prototype, TO_LOCALE, ({ args }) => lacksZone(args)],
  ["Date.% with a time that has no offset", () => Date, ["parse"], ({ args }) => lacksOffset(args)],
  [
    "% of an Intl.DateTimeFormat without a timeZone",
    () => Intl.DateTimeFormat.prototype ?? {},
    FORMATS,
    ({ self }) => localFormats.has(self as object),
  ],
  ["Temporal.Now.% without a zone", temporalNow, NOW_IN_ZONE, ({ args }) => args[0] === undefined],
  ["Temporal.Now.%", temporalNow, ["timeZoneId"], () => true],
];

/** Empty in a build of Node.js without Temporal. */
function temporalNow(): object {
  return (globalThis as { Temporal?: { Now?: object } }).Temporal?.Now ?? {};
}

function lacksZone([, options]: readonly unknown[]): boolean {
  return (options as Intl.DateTimeFormatOptions | undefined)?.timeZone === undefined;
}

function lacksOffset([text]: readonly unknown[]): boolean {
  return typeof text === "string" && !ISO_DATE.test(text) && !ZONE.test(text) && !Number.isNaN(parse(text));
}

/** Notes from now on which formatters lack a `timeZone`; they do not tell. Call it before the user's module loads. */
export function markLocalFormats(): void {
  const Real = Intl.DateTimeFormat;
  if (Real === MarkingFormat) return;
  const mark = (format: object, args: unknown[]) => {
    if (lacksZone(args)) localFormats.add(format);
    return format;
  };
  Intl.DateTimeFormat = new Proxy(Real, {
    apply: (_, self, args) => mark(Reflect.apply(Real, self, args), args),
    construct: (_, args, Class) => mark(Reflect.construct(Real, args, Class), args),
  });
  MarkingFormat = Intl.DateTimeFormat;
  if (Real.prototype?.constructor === Real) Real.prototype.constructor = Intl.DateTimeFormat;
}

/** Shows the calls of a method or a getter to a listener. @returns a function that undoes this. */
function spyOn(owner: object, member: string, onCall: (call: Call) => void): () => void {
  const real = Object.getOwnPropertyDescriptor(owner, member);
  if (real === undefined) return () => {};
  const kind = real.get ? "get" : "value";
  const spy = new Proxy(real[kind], {
    apply(method, self, args) {
      onCall({ self, args });
      return Reflect.apply(method, self, args);
    },
  });
  Reflect.defineProperty(owner, member, { [kind]: spy });
  return () => Reflect.defineProperty(owner, member, real);
}

/** Finds the first call of one run by which `apply` reads the local time zone. */
export class LocalTimeWatch {
  /** The call, and the file that has made it. */
  #called: string | undefined;

  /** Watches a synchronous part of the run. Other code of this thread, such as another run, is never watched. */
  during<Result>(part: () => Result): Result {
    markLocalFormats();
    const undos = SOURCES.flatMap(([name, owner, members, isLocal]) =>
      members.map((member) =>
        spyOn(owner(), member, (call) => {
          if (isLocal(call)) this.#note(name.replace("%", member));
        }),
      ),
    );
    try {
      return withReadings({ onDate: (args) => this.#onDate(args) }, part);
    } finally {
      for (const undo of undos) undo();
    }
  }

  /** Adds the warning, if there is one. Only its first line varies, so a report has it once. */
  addWarning<Result extends { readonly warnings?: readonly string[] }>(result: Result): Result {
    if (this.#called === undefined) return result;
    const warning =
      `apply called ${this.#called}, so its result may depend on the local time zone\n` +
      "    If it does, a replay in another zone differs. Use Date.UTC and the UTC methods, or give a zone or an offset.";
    return { ...result, warnings: [...(result.warnings ?? []), warning] };
  }

  #onDate(args: readonly unknown[] | undefined): void {
    if (args === undefined) this.#note("Date()");
    else if (args.length > 1) this.#note("new Date(year, month, ...)");
    else if (lacksOffset(args)) this.#note("new Date() with a time that has no offset");
  }

  #note(called: string): void {
    if (this.#called !== undefined || Pulse.current.current.call !== "apply") return;
    const file = callerFile();
    this.#called = file === undefined ? called : `${called} in ${file}`;
  }
}
