import { randomInt } from "node:crypto";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import * as v from "valibot";
import { checkCloneable } from "../../base/options/cloneable.ts";
import { isUrl, localPath } from "../../base/options/local-path.ts";
import { optionsObject } from "../../base/options/option-names.ts";
import { BOOLEAN, integerIn, numberIn, numberThat, oneOf } from "../../base/options/option-types.ts";
import { parseStrictly } from "../../base/options/parse-strictly.ts";
import { isPeerRef, peerIdOf } from "../../base/options/peer-ref.ts";
import { overlap } from "../../base/system/nested-paths.ts";
import { describeClass } from "../../machine/loading/exported-class.ts";
import type { MachineSpec } from "../../machine/loading/load.ts";
import { DEFAULT_SNAPSHOT_EVERY } from "../../raft/options.ts";
import { MAX_TIMER_MS } from "../../timers.ts";
import type { ArchiveSettings } from "../archive/archived-log.ts";
import { archiveUrl } from "../archive/location.ts";
import { MAX_PEERS, numberedPeers, peerName } from "../directory/peer-names.ts";
import type { Logger } from "../monitoring/logger.ts";
import { refuseIfLoading } from "../threads/loading-modules.ts";
import type { RestartSettings } from "../threads/restarter.ts";
import type { ScrubSettings } from "./settings.ts";

/** The upper limit of `maxCommandBytes`. */
export const MAX_COMMAND_BYTES = 64 << 20;

/** The URLs from which a thread can import a module. */
const IMPORTABLE = /^(file|data):/;

function milliseconds(min: number) {
  return numberIn(`milliseconds, a number from ${min} to ${MAX_TIMER_MS}`, min, MAX_TIMER_MS);
}

const safeInteger = integerIn(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER, "an integer");
const wholeBytes = integerIn(0, Number.MAX_SAFE_INTEGER, "a whole number of bytes");

/** A `file:` URL, or a path, which is resolved against the working directory. @param name the option's name. */
export function path(name: string) {
  return v.pipe(
    v.custom<URL | string>(isLocation, "a path"),
    v.transform((location) => resolve(localPath(name, location))),
  );
}

function isLocation(input: unknown): boolean {
  return isUrl(input) || (typeof input === "string" && input !== "");
}

/** A peer's name, or a handle that stands for it. */
export const peerRef = v.pipe(
  v.unknown(),
  v.transform((peer) => (isPeerRef(peer) ? peerIdOf(peer) : peer)),
  peerName,
);

const EXPECTED_PATHS = `an array of 1 to ${MAX_PEERS} paths`;

const paths = v.pipe(
  v.array(path("directories"), EXPECTED_PATHS),
  v.check((all) => all.length >= 1 && all.length <= MAX_PEERS, EXPECTED_PATHS),
  v.check(
    (all) => all.every((one, at) => all.every((other, to) => at === to || !overlap(one, other))),
    "paths that differ, none of them inside another",
  ),
);

function bounds(min: number) {
  return v.strictTuple([milliseconds(min), milliseconds(min)], "two bounds in milliseconds");
}

const EXPECTED_PEERS = `a count from 1 to ${MAX_PEERS}, or as many names`;

const peerCount = v.pipe(integerIn(1, MAX_PEERS, EXPECTED_PEERS), v.transform(numberedPeers));

const peerNames = v.pipe(
  v.array(peerRef, EXPECTED_PEERS),
  v.check((names) => names.length >= 1 && names.length <= MAX_PEERS, EXPECTED_PEERS),
  v.check(
    // Some file systems treat "a" and "A" as the same folder.
    (names) => new Set(names.map((name) => name.toLowerCase())).size === names.length,
    "names that differ, and not only by case",
  ),
);

const EXPECTED_MODULE = "the file: or data: URL, or the path, of a module that exports a class by default";
const EXPECTED_LOCATION = `${EXPECTED_MODULE}, such as new URL("./machine.ts", import.meta.url)`;

const EXPECTED_INSTEAD_OF_HTTP =
  `${EXPECTED_MODULE} (in a test, the environments jsdom and happy-dom turn new URL("./machine.ts", import.meta.url) ` +
  'into an http: URL: pass a path, or begin the file with "// @vitest-environment node")';

export const machineModule = v.pipe(
  v.custom<URL | string>(isLocation, EXPECTED_LOCATION),
  v.transform((module) => {
    if (isUrl(module)) return module.href;
    // A single letter before the colon is a Windows drive, not a scheme.
    return /^[a-z][a-z\d+.-]+:/i.test(module) ? module : pathToFileURL(resolve(module)).href;
  }),
  v.check((href) => !/^http:/i.test(href), EXPECTED_INSTEAD_OF_HTTP),
  v.check((href) => IMPORTABLE.test(href), EXPECTED_MODULE),
  // Every kind of start parses its module before it locks a directory or starts a thread.
  v.transform((href) => {
    refuseIfLoading(href);
    return href;
  }),
);

const EXPECTED_CLASS =
  "a class with a line `static module = import.meta.url` of its own, so that each peer's thread can load it. It must " +
  "be the default export of that file, and the file must not be bundled";

/** An inherited `module` names the file of the base class, which the peers would run instead. */
const machineClass = v.pipe(
  v.custom<{ readonly module: unknown }>(
    (Class) => Object.hasOwn(Class as object, "module") && isLocation((Class as { module: unknown }).module),
    EXPECTED_CLASS,
  ),
  v.transform((Class) => ({
    module: parseStrictly(machineModule, Class.module, "the machine's static module"),
    exported: describeClass(Class),
  })),
);

const classOrModule = v.lazy(
  (input): v.GenericSchema<unknown, Omit<MachineSpec, "options">> =>
    typeof input === "function"
      ? machineClass
      : v.pipe(
          machineModule,
          v.transform((module) => ({ module })),
        ),
);

const machineAlone = v.pipe(
  classOrModule,
  v.transform((source) => ({ ...source, options: undefined })),
);

/** A value for a constructor in another thread. @param name the option's path. */
export function cloneable(name: string) {
  return v.pipe(
    v.unknown(),
    v.transform((value) => {
      checkCloneable(name, value);
      return value;
    }),
  );
}

const machineWithOptions = v.pipe(
  optionsObject(
    "machine.",
    { module: classOrModule, options: v.optional(cloneable("machine.options")) },
    EXPECTED_LOCATION,
  ),
  v.transform(({ module: source, options }) => ({ ...source, options })),
);

const EXPECTED_INTENSITY = "a whole number of crashes or Infinity";

const restartPolicy = optionsObject(
  "restart.",
  {
    intensity: v.optional(
      numberThat((input) => input >= 0 && (Number.isInteger(input) || input === Infinity), EXPECTED_INTENSITY),
      10,
    ),
    periodMs: v.optional(milliseconds(1), 10_000),
    backoffMs: v.optional(
      v.pipe(
        bounds(0),
        v.check(([shortest, longest]) => shortest <= longest, "the longer bound to be no less than the shorter"),
      ),
      [10, 1_000],
    ),
  },
  "true, false, or an object with intensity, periodMs and backoffMs",
);

const scrubPolicy = optionsObject(
  "scrub.",
  {
    everyMs: v.optional(milliseconds(1), 3_600_000),
    compare: v.optional(BOOLEAN),
  },
  "true, false, or an object with everyMs and compare",
);

export const DEFAULT_SCRUB: ScrubSettings = v.parse(scrubPolicy, {});

/** A policy, true for its defaults, or false for none. */
function switchable<Policy>(policy: v.GenericSchema<unknown, Policy>) {
  const flag = v.pipe(
    v.boolean(),
    v.transform((isOn) => isOn && v.parse(policy, {})),
  );
  return v.lazy((input): v.GenericSchema<unknown, Policy | false> => (typeof input === "boolean" ? flag : policy));
}

const EXPECTED_ARCHIVE = 'the path or file: URL of a folder, or a URL such as "s3://bucket/prefix"';

/** @param name the option's name in messages. */
function archiveLocation(name: string, expected: string) {
  return v.pipe(
    v.custom<URL | string>((input) => isUrl(input) || typeof input === "string", expected),
    v.transform((location) => archiveUrl(name, location)),
  );
}

const archiveWithOptions = optionsObject(
  "archive.",
  {
    url: archiveLocation("archive.url", EXPECTED_ARCHIVE),
    everyMs: v.optional(milliseconds(1), 1_000),
    retainMs: v.optional(numberIn("milliseconds, a number from 1 to Infinity", 1), 7 * 86_400_000),
    restore: v.optional(v.union([v.boolean(), v.literal("required")], 'true or false, or "required"'), false),
    wait: v.optional(oneOf("none", "work", "all")),
    maxLogBytes: v.optional(wholeBytes, 256 << 20),
  },
  EXPECTED_ARCHIVE,
);

const archiveAlone = v.pipe(
  archiveLocation("archive", `${EXPECTED_ARCHIVE}, or an object with that as its url`),
  v.transform((url) => v.parse(archiveWithOptions, { url })),
);

/**
 * The schema of `SupervisorOptions`. It fills in the defaults. `v.lazy` chooses between alternatives, because the
 * errors of `v.union` do not say which alternative was meant.
 */
export const optionsSchema = optionsObject("", {
  peers: v.optional(
    v.lazy((input): v.GenericSchema<unknown, string[]> => (Array.isArray(input) ? peerNames : peerCount)),
    3,
  ),
  directory: v.optional(path("directory")),
  directories: v.optional(paths),
  attach: v.optional(BOOLEAN, false),
  archive: v.optional(
    v.lazy(
      (input): v.GenericSchema<unknown, ArchiveSettings> =>
        typeof input === "object" && input !== null && !isUrl(input) ? archiveWithOptions : archiveAlone,
    ),
  ),
  machine: v.optional(
    v.lazy(
      (input): v.GenericSchema<unknown, MachineSpec> =>
        typeof input === "object" && !isUrl(input) ? machineWithOptions : machineAlone,
    ),
  ),
  durability: v.optional(oneOf("disk", "process"), "disk"),
  heartbeatMs: v.optional(milliseconds(1), 50),
  electionMs: v.optional(
    v.pipe(
      bounds(1),
      v.check(([shorter, longer]) => shorter < longer, "the longer bound to be greater than the shorter"),
    ),
    [150, 300],
  ),
  quiesce: v.optional(BOOLEAN, true),
  routing: v.optional(oneOf("direct", "supervisor"), "direct"),
  reuseThreads: v.optional(BOOLEAN),
  maxClockDrift: v.optional(
    numberThat((input) => input >= 0 && input < 1, "a number from 0 up to but not including 1"),
    0.05,
  ),
  restart: v.optional(switchable<RestartSettings>(restartPolicy), {}),
  seed: v.optional(safeInteger, () => randomInt(2 ** 32)),
  maxCommandBytes: v.optional(
    integerIn(1, MAX_COMMAND_BYTES, `a whole number of bytes, from 1 to ${MAX_COMMAND_BYTES}`),
    1 << 20,
  ),
  maxPendingBytes: v.optional(wholeBytes),
  snapshotEvery: v.optional(
    integerIn(0, Number.MAX_SAFE_INTEGER, "a whole number of entries, or 0 for never"),
    DEFAULT_SNAPSHOT_EVERY,
  ),
  checkReplay: v.optional(BOOLEAN),
  verify: v.optional(v.union([v.picklist(["full", "ends"]), v.literal(false)], '"full", "ends" or false'), "full"),
  scrub: v.optional(switchable<ScrubSettings>(scrubPolicy)),
  repair: v.optional(BOOLEAN),
  stuckMs: v.optional(milliseconds(0), 10_000),
  trace: v.optional(
    v.union([v.boolean(), v.picklist(["applied", "results"])], 'true, "results", "applied" or false'),
    false,
  ),
  record: v.optional(path("record")),
  logCacheBytes: v.optional(wholeBytes),
  logger: v.optional(v.custom<Logger>(isLogger, "an object with the functions debug, info, warn and error")),
});

function isLogger(value: unknown): boolean {
  const functions: Partial<Record<string, unknown>> = Object(value);
  return ["debug", "info", "warn", "error"].every((level) => typeof functions[level] === "function");
}
