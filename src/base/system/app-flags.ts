import { resolve } from "node:path";
import { resourceLimits } from "node:worker_threads";
import { RaftError } from "../errors/errors.ts";
import { processWarning } from "../errors/process-warning.ts";
import { messageOf } from "../errors/thrown.ts";
import { warnOnce } from "../errors/warn-once.ts";
import { configFileOf, flagsInConfig } from "./node-config.ts";

/** The Node flags of the app that are relevant to flotilla's threads. */
export interface AppFlags {
  /** The flags that apply to every thread. */
  readonly common: readonly string[];
  /** The flags that load modules before the app's own, such as module hooks, monitors and polyfills. */
  readonly preloads: readonly string[];
}

/**
 * The names of the flags that apply to every thread, without the prefixes `no-` and `experimental-`. They control
 * module resolution and loading, permissions, warnings and profiling. Every flag `--allow-*` applies too. V8 flags such
 * as `--max-old-space-size` already apply to the whole process.
 */
const COMMON: ReadonlySet<string> = new Set(
  [
    "C conditions global-search-paths package-map preserve-symlinks specifier-resolution",
    "addon-modules default-type detect-module import-meta-resolve import-text json-modules network-imports",
    "require-module sqlite stream-iter strip-private-modules strip-types transform-types vfs vm-modules wasm-modules",
    "addons fetch ffi force-context-aware permission permission-audit websocket",
    "deprecation disable-warning enable-source-maps pending-deprecation redirect-warnings throw-deprecation",
    "trace-deprecation trace-warnings warnings",
    "cpu-prof cpu-prof-dir cpu-prof-interval diagnostic-dir heap-prof heap-prof-dir heap-prof-interval",
  ].flatMap((names) => names.split(" ")),
);
const PRELOADS: ReadonlySet<string> = new Set(["import", "require", "r", "loader"]);

/** Whether this thread runs under Node's permission model. */
const IS_RESTRICTED = process.permission !== undefined;

// Both are read when flotilla is imported, since the app may change its working directory or the file later.
const CONFIG = readConfig();
const START_DIRECTORY = IS_RESTRICTED ? process.cwd() : undefined;

const warnOfFlags = warnOnce(processWarning);

/**
 * The flags of this thread, from Node's configuration file, `NODE_OPTIONS` and the command line. It warns once of those
 * that cannot be passed on.
 * @throws RaftError `ERR_INVALID_OPTION` if threads would escape the permission model, because its flags are unknown.
 */
export function appFlags(): AppFlags {
  const words = flagWords();
  const flags = classifyFlags(words.map(withAbsolutePath));
  if (IS_RESTRICTED && !flags.common.some((word) => nameOf(word).startsWith("permission"))) {
    const why = CONFIG.problem ?? "NODE_OPTIONS or Node's configuration file has changed since the start";
    const message = `flotilla's threads would run without --permission: ${why}. Give its flags on the command line`;
    throw new RaftError("ERR_INVALID_OPTION", message);
  }
  if (CONFIG.problem) warn(`flotilla's threads may lack flags: ${CONFIG.problem}. Give them on the command line`);
  if (words.some((word) => /^--frozen[-_]intrinsics$/.test(word))) {
    warn("--frozen-intrinsics does not apply to flotilla's threads, which replace Date and Math.random");
  }
  return flags;
}

/** Whether Node's permission model only reports what it would deny. `process.permission.has` does not show that. */
export function isAuditOnly(): boolean {
  return flagWords().some((word) => /^--permission[-_]audit$/.test(word));
}

function flagWords(): string[] {
  return [...CONFIG.flags, ...wordsOf(process.env["NODE_OPTIONS"] ?? ""), ...process.execArgv];
}

/** A thread resolves the paths that it may access against the current working directory, which could widen them. */
function withAbsolutePath(word: string, at: number, words: readonly string[]): string {
  const isValue = /^--allow-fs-(read|write)$/.test(words[at - 1] ?? "");
  const [, flag = "", path = isValue ? word : "*"] = /^(--allow-fs-(?:read|write)=)(.+)$/s.exec(word) ?? [];
  return path === "*" || START_DIRECTORY === undefined ? word : flag + resolve(START_DIRECTORY, path);
}

function readConfig(): { readonly flags: readonly string[]; readonly problem?: string } {
  const path = configFileOf(process.execArgv);
  if (path === undefined) return { flags: [] };
  try {
    return { flags: flagsInConfig(path, Number.parseInt(process.versions.node, 10), IS_RESTRICTED) };
  } catch (error) {
    return { flags: [], problem: `Node's configuration file ${path} cannot be read (${messageOf(error)})` };
  }
}

function warn(message: string): void {
  warnOfFlags(new RaftError("ERR_INVALID_OPTION", message));
}

/**
 * Selects the flags for threads. Debugger flags and those that select the program, such as `--eval`, `--test` and
 * `--watch`, are dropped: with them a thread would fail to start or run something else.
 */
export function classifyFlags(words: readonly string[]): AppFlags {
  const common: string[] = [];
  const preloads: string[] = [];
  let kind: string[] | undefined;
  for (const word of words) {
    if (word.startsWith("-")) {
      const name = nameOf(word);
      kind = COMMON.has(name) || /^allow-(?!natives)/.test(name) ? common : PRELOADS.has(name) ? preloads : undefined;
    }
    // A word without a hyphen is the value of the flag before it.
    kind?.push(word);
  }
  return { common, preloads };
}

function nameOf(flag: string): string {
  const [name = ""] = flag.split("=", 1);
  return name.replaceAll("_", "-").replace(/^--?(no-)?(experimental-)?/, "");
}

/** Splits `NODE_OPTIONS` as Node does: at spaces, except in double quotes. */
export function wordsOf(nodeOptions: string): readonly string[] {
  const words = nodeOptions.match(/(?:"(?:\\.|[^"\\])*"|[^ "])+/g) ?? [];
  return words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"/g, (_, quoted) => quoted.replace(/\\(.)/g, "$1")));
}

/** Worker options that give a thread exactly these flags. By default it would inherit all flags of this thread. */
export function onlyWith(flags: readonly string[]) {
  const { NODE_OPTIONS, ...env } = process.env;
  return {
    execArgv: [...flags],
    ...(NODE_OPTIONS === undefined ? {} : { env }),
    resourceLimits: { stackSizeMb: stackSizeMb() },
  };
}

/** Node's default stack size for a worker thread. */
const STACK_MB = 4;
/** The part of a thread's stack that Node reserves for itself. */
const KEPT_STACK_KB = 192;

/**
 * The stack size for a thread. V8 applies `--stack-size` to the main thread only; other threads are limited by the size
 * of their stack.
 */
function stackSizeMb(): number {
  const flag = process.execArgv.findLast((word) => /^--stack[-_]size=/.test(word));
  const kb = Number(flag?.split("=")[1] ?? 0) + KEPT_STACK_KB;
  return Math.max(kb / 1024, resourceLimits.stackSizeMb ?? STACK_MB);
}
