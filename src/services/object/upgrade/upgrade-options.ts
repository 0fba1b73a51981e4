import * as v from "valibot";
import { optionsObject } from "../../../base/options/option-names.ts";
import { BOOLEAN, integerIn } from "../../../base/options/option-types.ts";
import { parseStrictly } from "../../../base/options/parse-strictly.ts";
import { cloneable, machineModule } from "../../../cluster/options/schema.ts";
import type { ClassSource } from "../classes/types.ts";

/**
 * How to replay calls that a flotilla with object format 1 left in a log, for example after a kill or in a backup of a
 * running app. Other data opens without these options; see "Objects of format 1" in CHANGELOG.md.
 */
export interface UpgradeOptions {
  /** The module of the class that made the calls. Default: the module passed to `replicate`. */
  readonly module?: URL | string | undefined;
  /** The argument that was passed to that class's constructor. Default: the option `argument` of `replicate`. */
  readonly argument?: unknown;
  /** Whether to replay the calls although the class's files or its argument have changed. Default false. */
  readonly ignoreCodeHash?: boolean | undefined;
  /**
   * The indexes of log entries whose calls are dropped because one of them hangs; the error names the index. Default:
   * none.
   */
  readonly skipEntries?: readonly number[] | undefined;
}

/** The validated options. `class` is undefined if the class is passed directly and no module is named. */
export interface Upgrade {
  readonly class: string | undefined;
  readonly argument: unknown;
  readonly ignoreCodeHash: boolean;
  readonly skipEntries: readonly number[];
}

/** The options of an engine that runs the object store, and the user's `stuckMs`, which limits replayed calls. */
export interface Upgrading<Options> {
  readonly options: Options;
  readonly stuckMs: number;
  readonly upgrade: Upgrade;
}

const upgrade = optionsObject(
  "upgrade.",
  {
    module: v.optional(machineModule),
    argument: v.optional(cloneable("upgrade.argument")),
    ignoreCodeHash: v.optional(BOOLEAN, false),
    skipEntries: v.optional(
      v.array(integerIn(1, Number.MAX_SAFE_INTEGER, "the index of a log entry"), "the indexes of log entries"),
      [],
    ),
  },
  "an object with module, argument, ignoreCodeHash and skipEntries",
);

/** @throws RaftError `ERR_INVALID_OPTION` */
export function parseUpgrade(options: unknown, { source, argument }: ClassSource): Upgrade {
  const { module, ...rest } = parseStrictly(v.optional(upgrade, {}), options, "upgrade");
  return { argument, ...rest, class: module ?? (typeof source === "string" ? source : undefined) };
}
