import { integer, number, type Parser } from "../../text/parsers.ts";
import { UsageError } from "../../text/usage-error.ts";

/** An option of a benchmark. */
export interface Option<Value = unknown> {
  readonly parse: Parser<Value>;
  readonly help: string;
  readonly default: string;
  /** The default with `--quick`. */
  readonly quick: string;
  /** The default with `--virtual`, if it has one of its own. False refuses the flag in virtual time. */
  readonly virtual?: string | false;
  /** Whether the flag takes no value. Its text is then "true" if it is on the command line. */
  readonly isSwitch?: boolean;
  /** Its name on the command line. Default: its key in kebab case. */
  readonly flag?: string;
}

export type Options = Readonly<Record<string, Option>>;

/** The parsed values of options, by the same keys. */
export type Values<Declared extends Options> = { readonly [Key in keyof Declared]: ReturnType<Declared[Key]["parse"]> };

/** Declares an option. Its defaults are written as on the command line. */
export function option<Value>(parse: Parser<Value>, help: string, usual = "", quick = usual): Option<Value> {
  return { parse, help, default: usual, quick };
}

/** Declares a flag without a value. */
export function switchOption(help: string): Option<boolean> {
  return { ...option((text) => text === "true", help), isSwitch: true };
}

/** The text of an option: that on the command line, or else its default. @throws UsageError if `--virtual` refuses it. */
export function textOf(flag: string, option: Option, flags: Readonly<Record<string, string>>, quick: boolean): string {
  const virtual = "virtual" in flags ? option.virtual : undefined;
  if (virtual === false && flag in flags) {
    throw new UsageError(`--${flag} ${flags[flag]} has no effect in virtual time: leave out either it or --virtual`);
  }
  return flags[flag] ?? (virtual || (quick ? option.quick : option.default));
}

export function flagOf(key: string, { flag }: Option): string {
  return flag ?? key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function oneOf<const Choice extends string>(choices: readonly Choice[], many = "one"): Parser<Choice> {
  return (text) => {
    const found = choices.find((choice) => choice === text);
    if (found !== undefined) return found;
    throw new UsageError(`expected ${many} of ${choices.join(", ")}`);
  };
}

/** A comma-separated list. Duplicates are dropped. */
export function listOf<Value>(parse: Parser<Value>): Parser<Value[]> {
  return (text) => [...new Set(text.split(",").map((item) => parse(item.trim())))];
}

/** A comma-separated subset of `choices`. */
export function someOf<const Choice extends string>(choices: readonly Choice[]): Parser<Choice[]> {
  return listOf(oneOf(choices, "some"));
}

/** Every combination of one value from each list. The first list varies slowest. */
export function combinations<Combination extends object>(
  lists: { readonly [Key in keyof Combination]: readonly Combination[Key][] },
): Combination[] {
  let all: object[] = [{}];
  for (const [key, values] of Object.entries<readonly unknown[]>(lists)) {
    all = all.flatMap((others) => values.map((value) => ({ ...others, [key]: value })));
  }
  return all as Combination[];
}

// What several benchmarks accept.

export const COUNT = integer(1, 1e12);
export const COUNT_OR_ZERO = integer(0, 1e12);
export const PEER_COUNT = integer(1, 64);
export const VALUE_SIZE = integer(1, 512 * 1024);
/** A number of clients, each with one call outstanding. */
export const CLIENT_COUNT = integer(1, 100_000);

export const PEERS = option(PEER_COUNT, "number of peers", "3");
export const PEER_COUNTS = option(listOf(PEER_COUNT), "numbers of peers", "3");
export const BYTES = option(VALUE_SIZE, "size of the values", "256");
export const DURABILITY = option(oneOf(["disk", "process"]), "disk or process", "disk");
export const DURABILITIES = option(someOf(["disk", "process"]), "disk, process or both", "disk");
export const RUNS = option(COUNT, "number of runs; the table shows their median and spread", "5", "1");

/** The options of benchmarks that run for a fixed time. */
export const TIMES = {
  seconds: option(number(0.05, 3_600), "seconds for which each run is measured, after its warm-up", "4", "1"),
  warmUp: option(number(0, 3_600), "seconds of load before that, while V8 optimizes the code", "8", "1"),
  runs: { ...RUNS, parse: integer(1, 1_000) },
};

export type Times = Values<typeof TIMES>;
