import { NODE_CLOCK } from "../../../base/time/clock.ts";
import { logWarning } from "../../../cluster/monitoring/logger.ts";
import type { ParsedOptions } from "../../../cluster/options/supervisor-options.ts";
import { withSource } from "../../../machine/loading/typescript.ts";
import { describe, readCatalog } from "../classes/catalog.ts";
import type { Description } from "../classes/description.ts";
import { describeModule } from "./class-module.ts";
import { InstanceRunner } from "./instance-runner.ts";
import type { Runner } from "./runner.ts";
import { ThreadRunner } from "./thread-runner.ts";

/** The user's code, as `replicate` or `open` received it. */
export interface Code {
  /** A class or, with `isMany`, classes by name; or the URL of a module that exports that by default. */
  readonly source: unknown;
  readonly isMany: boolean;
  /** The constructor's argument, unless `isMany`. */
  readonly argument: unknown;
}

/** Classes that are ready to be run. */
export interface LoadedClasses {
  readonly runner: Runner;
  /** By class name. */
  readonly descriptions: ReadonlyMap<string, Description>;
}

/**
 * Validates classes, or starts a thread that loads them.
 * @param wallOffsetMs see `Backend.wallOffsetMs`.
 * @throws RaftError `ERR_MACHINE_MODULE`, in which case nothing is left running.
 */
export async function loadClasses(
  { source, isMany, argument }: Code,
  cacheBytes: number,
  { stuckMs, logger, reuseThreads }: Pick<ParsedOptions, "stuckMs" | "logger" | "reuseThreads">,
  wallOffsetMs = () => 0,
): Promise<LoadedClasses> {
  if (typeof source !== "string") {
    const catalog = readCatalog(source, isMany);
    const { now, wall } = NODE_CLOCK;
    return {
      runner: new InstanceRunner({ catalog, argument, cacheBytes, now, wallNow: () => wall() + wallOffsetMs() }),
      descriptions: describe(catalog),
    };
  }
  const module = withSource(source);
  const runner = new ThreadRunner({
    module,
    isMany,
    argument,
    cacheBytes,
    stuckMs,
    reuseThreads,
    wallOffsetMs,
    onLost: (error) => logger && logWarning(logger, error),
  });
  try {
    return { runner, descriptions: await describeModule(module, isMany, await runner.start()) };
  } catch (error) {
    await runner.close();
    throw error;
  }
}
