import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { rootOf } from "../../../machine/loading/kept-modules.ts";
import type { MachineSpec } from "../../../machine/loading/load.ts";
import { hasOptions } from "../../../machine/release/code-hash.ts";
import type { PreviousCode } from "../admit.ts";
import { NO_COPY, type Obstacle } from "../obstacle.ts";
import { withTexts } from "./kept-options.ts";
import { fileOfCode } from "./kept-release.ts";

/** A state machine that runs kept code. */
export interface KeptMachine {
  readonly machine: MachineSpec;
  /** See `FoundCode.changed`. */
  readonly changed: readonly string[];
}

/**
 * Finds the previous code in the folders of the peers that have run it.
 * @param today the machine that is about to start. It provides the project's root, and the texts of the options.
 */
export function findKeptMachine(previous: PreviousCode, today: MachineSpec): KeptMachine | Obstacle {
  const copies = previous.stores.flatMap(({ kept }) => kept?.get(fileOfCode(previous)) ?? []);
  const copy = copies.find(({ release }) => "modules" in release) ?? copies[0];
  if (copy === undefined) return NO_COPY;
  const { release, changed } = copy;
  const unusable = (why: string): Obstacle => ({ kind: "unusable", why, changed });
  if ("why" in release) return unusable(release.why);
  if (!today.module?.startsWith("file:")) return unusable("the module of the new code is no file");
  const { modules } = release;
  const sources = Object.values(modules.files).flatMap((file) => ("source" in file ? file.source : []));
  const candidates = [withTexts(release.options, today.options, sources), today.options];
  const at = candidates.findIndex((options) => hasOptions(previous.code, options));
  if (at < 0) return unusable("its options had a value that has changed, and only their numbers and booleans are kept");
  const root = rootOf(today.module);
  const module = pathToFileURL(resolve(root, modules.entry)).href;
  return {
    machine: {
      module,
      options: candidates[at],
      kept: { modules, root, code: previous.code, version: previous.version },
    },
    changed,
  };
}
