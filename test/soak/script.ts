import { realpathSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import type * as flotilla from "../../src/actors/app/supervisor.ts";

interface CommonOptions {
  /** Decides when faults happen, and to which peers. */
  readonly seed: number;
  /** Whether to run the built package, whose threads start much faster than those of the source. */
  readonly dist: boolean;
}

/** The options of soak runs that repeat something. */
export interface SoakOptions extends CommonOptions {
  /** How often to repeat it. */
  readonly times: number;
}

/** The options of soak runs that last for some time. */
export interface TimedSoakOptions extends CommonOptions {
  readonly minutes: number;
  /** The file for the history of the clients. */
  readonly out: string | undefined;
  /** Whether to use the key-value map whose entries are in the stores. */
  readonly durable: boolean;
  /** Whether hosts are etcd's user root and compact its history. Default false. */
  readonly compact?: boolean;
  /** Whether several processes share the cluster, in the runs that offer it. Default false. */
  readonly attach?: boolean;
}

/** What a run has measured, by name. */
export type Figures = Readonly<Record<string, string | number>>;

/** Loads flotilla from its source or from the built package. */
export async function loadFlotilla(dist: boolean): Promise<typeof flotilla> {
  if (!dist) return import("../../src/actors/app/supervisor.ts");
  const module = "../../dist/actors/app/supervisor.js";
  return (await import(module)) as typeof flotilla;
}

/** The option `machine` for the key-value map, in memory or durable. */
export async function loadMap(dist: boolean, durable: boolean | undefined) {
  if (durable !== true) return undefined;
  const module = dist ? "../../dist/index.js" : "../../src/index.ts";
  return ((await import(module)) as typeof import("../../src/index.ts")).durableKeyValueMap;
}

const COMMON = { seed: { type: "string" }, dist: { type: "boolean", default: false } } as const;

/**
 * Runs `loop` if `meta` is that of the program that was started, with the options `--times`, `--seed` and `--dist`.
 * Prints its figures, or its error, and exits with code 1 after an error.
 */
export async function runAsScript(
  meta: ImportMeta,
  times: number,
  loop: (options: SoakOptions) => Promise<Figures>,
): Promise<void> {
  if (!isStarted(meta)) return;
  const { values } = parseArgs({ options: { ...COMMON, times: { type: "string" } } });
  const options = { times: Number(values.times ?? times), seed: Number(values.seed ?? 1), dist: values.dist };
  await print(loop(options));
}

/** Like {@link runAsScript}, with `--minutes` and `--out` instead of `--times`. */
export async function runForMinutes(
  meta: ImportMeta,
  minutes: number,
  loop: (options: TimedSoakOptions) => Promise<Figures>,
): Promise<void> {
  if (!isStarted(meta)) return;
  const { values } = parseArgs({
    options: {
      ...COMMON,
      minutes: { type: "string" },
      out: { type: "string" },
      durable: { type: "boolean", default: false },
      attach: { type: "boolean", default: false },
      compact: { type: "boolean", default: false },
    },
  });
  const { seed = 1, minutes: given = minutes, dist, out, ...others } = values;
  await print(loop({ minutes: Number(given), seed: Number(seed), dist, out, ...others }));
}

/** Like {@link runAsScript}, with the options `--megabytes` and `--dist`. */
export async function runWithMegabytes(
  meta: ImportMeta,
  megabytes: number,
  loop: (options: { readonly megabytes: number; readonly dist: boolean }) => Promise<Figures>,
): Promise<void> {
  if (!isStarted(meta)) return;
  const { values } = parseArgs({ options: { dist: COMMON.dist, megabytes: { type: "string" } } });
  await print(loop({ megabytes: Number(values.megabytes ?? megabytes), dist: values.dist }));
}

function isStarted(meta: ImportMeta): boolean {
  const started = process.argv[1];
  return started !== undefined && realpathSync(started) === fileURLToPath(meta.url);
}

async function print(figures: Promise<Figures>): Promise<void> {
  try {
    for (const [name, value] of Object.entries(await figures)) console.log(`${name.padEnd(44)} ${value}`);
  } catch (error) {
    console.error(error);
    process.exit(1);
  }
}
