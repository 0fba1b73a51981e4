import { randomBytes } from "node:crypto";
import type { Session } from "../actors/client/session.ts";
import type { Engine } from "../actors/engine.ts";
import { logWarning } from "../actors/logger.ts";
import type { ParsedOptions } from "../actors/options.ts";
import { RaftError } from "../base/errors.ts";
import { REAL_CLOCK } from "./executor/clock.ts";
import { Executor } from "./executor/executor.ts";
import { StoreClient } from "./executor/store-client.ts";
import { readClass } from "./object-class.ts";
import type { Target } from "./remote.ts";
import { describeModule, withSource } from "./runner/class-module.ts";
import { InstanceRunner } from "./runner/instance-runner.ts";
import type { Description, Runner } from "./runner/runner.ts";
import { ThreadRunner } from "./runner/thread-runner.ts";

/** The bounds on the size of a command. Larger commands would hold up others, and exceed etcd's default limit. */
const MIN_COMMAND_BYTES = 1 << 10;
const MAX_COMMAND_BYTES = 512 << 10;

/** The options of an engine that concern calls. */
export type CallSettings = Pick<ParsedOptions, "maxCommandBytes" | "maxPendingBytes" | "stuckMs" | "logger">;

/** A class that is ready to be run. */
export interface LoadedClass {
  readonly runner: Runner;
  readonly description: Description;
}

/** An object that serves calls. */
export interface Served<Of extends Engine = Engine> extends Target {
  readonly engine: Of;
  readonly session: Session;
  /** Resolves when the engine has stopped, and with it the executor. */
  readonly ended: Promise<void>;
}

/**
 * Validates a class, or starts a thread that loads it.
 * @param source the class, or the URL of its module.
 * @throws RaftError `ERR_MACHINE_MODULE`, in which case nothing is left running.
 */
export async function loadClass(source: unknown, argument: unknown, settings: CallSettings): Promise<LoadedClass> {
  if (typeof source !== "string") {
    const loaded = readClass(source);
    const description = { methods: [...loaded.methods.keys()], reads: loaded.reads, classes: loaded.classes };
    return { runner: new InstanceRunner({ class: loaded, argument, now: REAL_CLOCK.now }), description };
  }
  const { stuckMs, logger } = settings;
  const module = withSource(source);
  const runner = new ThreadRunner({
    module,
    argument,
    stuckMs,
    onLost: (error) => logger && logWarning(logger, error),
  });
  try {
    return { runner, description: await describeModule(module, await runner.start()) };
  } catch (error) {
    await runner.close();
    throw error;
  }
}

/**
 * Opens the object in an engine that runs the object store. It stops when the engine does.
 * @param ownsStore see `ExecutorOptions.isAlone`.
 * @throws RaftError as `Executor.open` does.
 */
export async function serve<Of extends Engine>(
  engine: Of,
  { runner, description }: LoadedClass,
  { maxCommandBytes, maxPendingBytes }: CallSettings,
  ownsStore?: (engine: Of) => boolean,
): Promise<Served<Of>> {
  const isAlone = ownsStore && (() => ownsStore(engine));
  const session = engine.session();
  const commandBytes = Math.min(MAX_COMMAND_BYTES, Math.max(MIN_COMMAND_BYTES, maxCommandBytes));
  const store = new StoreClient(session, randomBytes(9).toString("base64url"), commandBytes);
  const { classes } = description;
  const trouble = () => session.trouble;
  const executor = new Executor({ runner, store, clock: REAL_CLOCK, classes, maxPendingBytes, isAlone, trouble });
  await executor.open();
  const ended = endOf(engine).then(() =>
    executor.stop(new RaftError("ERR_STOPPED", "the object's cluster has stopped")),
  );
  return { executor, description, maxCommandBytes, engine, session, ended };
}

/** Finishes the calls that were made, and stops the engine. @param reason the message for later calls. */
export async function stopServing({ executor, engine }: Served, reason: string): Promise<void> {
  await executor.stop(new RaftError("ERR_STOPPED", reason));
  await engine.stop();
}

async function endOf(engine: Engine): Promise<void> {
  for await (const _ of engine.events({ maxUnread: 1 }));
}
