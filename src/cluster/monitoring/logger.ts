import { types } from "node:util";
import type { RaftError, Warn } from "../../base/errors/errors.ts";
import { processWarning } from "../../base/errors/process-warning.ts";
import { headlineOf } from "../../base/errors/thrown.ts";
import type { ClusterEvent } from "./cluster-event.ts";

/**
 * Receives log lines; see `SupervisorOptions.logger`. Each message is self-contained, and `fields` has the same facts
 * as structured data, with errors as objects.
 *
 * `console` and the loggers of winston and log4js fit this interface. A logger of pino is recognized, and gets the
 * fields first, with an error as `err`. If a method throws, its line becomes a warning of the process.
 */
export interface Logger {
  debug(message: string, fields?: object): void;
  info(message: string, fields?: object): void;
  warn(message: string, fields?: object): void;
  error(message: string, fields?: object): void;
}

/** Each logger of pino has this public symbol. */
const PINO = Symbol.for("pino.serializers");

interface Line {
  readonly level: keyof Logger;
  readonly message: string;
}

/** Logs an event, unless it is of no interest to an operator. */
export function logEvent(logger: Logger, event: ClusterEvent): void {
  const line = toLine(event);
  if (line !== undefined) logText(logger, line.level, line.message, event);
}

/** Logs a problem that flotilla recovers from automatically. */
export function logWarning(logger: Logger, error: RaftError): void {
  logText(logger, "warn", error.message, { error });
}

/** Logs an error at the given level. Without a logger, warnings and errors become warnings of the process. */
export function logReport(logger: Logger | undefined, level: "info" | "warn" | "error", error: RaftError): void {
  if (logger !== undefined) logText(logger, level, error.message, level === "info" ? {} : { error });
  else if (level !== "info") processWarning(error);
}

/** Sends warnings to the logger, or to the process if there is none. */
export function warningsTo(logger: Logger | undefined): Warn {
  return logger === undefined ? processWarning : (warning) => logWarning(logger, warning);
}

/**
 * Logs a line. If the logger throws or rejects, the line becomes a warning of the process. Even `console` throws on
 * some of the values that a handler can throw.
 */
export function logText(logger: Logger, level: keyof Logger, message: string, fields: object = {}): void {
  const onFailure = (thrown: unknown) =>
    process.emitWarning(`the logger has thrown ${headlineOf(thrown)}, for this line: ${message}`, "FlotillaWarning");
  try {
    const values = PINO in logger ? [forPino(fields), message] : [message, fields];
    const result: unknown = Reflect.apply(logger[level], logger, values);
    if (types.isPromise(result)) result.catch(onFailure);
  } catch (thrown) {
    onFailure(thrown);
  }
}

/** By default pino serializes an error only under the name `err`. */
function forPino({ error, ...others }: { readonly error?: unknown }): object {
  return error === undefined ? others : { ...others, err: error };
}

function toLine(event: ClusterEvent): Line | undefined {
  switch (event.type) {
    case "up":
      return { level: "info", message: `${event.peer} is up, incarnation ${event.incarnation}` };
    case "verify": {
      const percent = Math.floor(event.fraction * 100);
      return { level: "debug", message: `${event.peer} has verified ${percent} % of its store` };
    }
    case "leader":
      return { level: "info", message: `${event.peer} leads in term ${event.term}` };
    case "transfer":
      return { level: "info", message: `${event.peer} has handed the leadership to ${event.to}` };
    case "membership": {
      const did = { added: "added as a learner", promoted: "promoted to a voter", removed: "removed" }[event.change];
      const voters = event.configuration.voters.join(", ");
      return { level: "info", message: `${event.peer} was ${did}; the voters are ${voters}` };
    }
    case "crash":
      return event.requested
        ? { level: "info", message: `${event.peer} was crashed on request` }
        : { level: "warn", message: `${event.peer} died: ${event.error?.message ?? "the reason is unknown"}` };
    case "directory-absent":
      return { level: "error", message: `${event.peer} is waiting for its directory: ${event.error.message}` };
    case "disk-full":
      return { level: "error", message: `${event.peer} is waiting for free disk space: ${event.error.message}` };
    case "restart":
      return event.error === undefined
        ? { level: "info", message: `${event.peer} restarts in ${event.delayMs} ms` }
        : {
            level: "warn",
            message: `${event.peer} could not be started; retrying in ${event.delayMs} ms: ${event.error.message}`,
          };
    case "given-up":
      return {
        level: "error",
        message: `${event.peer} has failed and will not be restarted: ${event.error.code}: ${event.error.message}`,
      };
    case "wedged":
      return {
        level: "error",
        message: event.error?.message ?? `${event.peer} hangs in native code and cannot be terminated`,
      };
    case "down":
      return { level: "info", message: `${event.peer} was stopped` };
    case "paused":
      return { level: "info", message: `${event.peer} is paused` };
    case "resumed":
      return { level: "info", message: `${event.peer} has resumed` };
    case "snapshot": {
      const did = event.installed ? "installed the leader's snapshot" : "took a snapshot";
      return { level: "debug", message: `${event.peer} ${did} of entry ${event.index}, ${event.bytes} bytes` };
    }
    case "snapshot-failed":
      return { level: "warn", message: `${event.peer} could not take a snapshot: ${event.error.message}` };
    case "results-differ":
      return { level: "error", message: `${event.error.code}: ${event.error.message}` };
    case "repair": {
      const { peer, stage, replacement, kept, error } = event;
      if (stage === "started")
        return { level: "warn", message: `${peer} is being replaced, since its store is unusable` };
      if (stage === "failed")
        return { level: "error", message: `replacing ${peer} has failed, and is retried: ${error?.message}` };
      if (replacement === undefined) return { level: "info", message: `${peer} no longer needs a repair` };
      return {
        level: "warn",
        message: `${replacement} has replaced ${peer}${kept === undefined ? "" : `, whose folder is kept as ${kept}`}`,
      };
    }
    case "scrub": {
      const { peer, check, outcome, error, isStopped } = event;
      if (error === undefined) return { level: "debug", message: `the ${check} of ${peer} is sound` };
      if (outcome === "skipped") return { level: "debug", message: error.message };
      const action = isStopped ? `has stopped ${peer}` : `leaves ${peer} running`;
      return { level: "error", message: `scrubbing ${action}: ${error.code}: ${error.message}` };
    }
    case "reach": {
      const reached = event.peers.length === 0 ? "no other peer" : event.peers.join(", ");
      return { level: "debug", message: `${event.peer} reaches ${reached}` };
    }
    case "applied":
    case "trace":
      return undefined;
    default:
      event satisfies never;
      return undefined;
  }
}
