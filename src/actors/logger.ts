import type { RaftError } from "../base/errors.ts";
import { queueMicrotask } from "../timers.ts";
import type { ClusterEvent } from "./shared/protocol.ts";

/**
 * Takes log lines; see the option `logger`. The message is complete by itself. `fields` has the same facts as data,
 * with errors as objects.
 *
 * `console` is a logger, and so are those of winston and log4js. Pino takes the fields first; docs/guides/operations.md shows
 * how to use it.
 */
export interface Logger {
  debug(message: string, fields?: object): void;
  info(message: string, fields?: object): void;
  warn(message: string, fields?: object): void;
  error(message: string, fields?: object): void;
}

interface Line {
  readonly level: keyof Logger;
  readonly message: string;
}

/** Logs an event. Those that do not concern an operator are left out. */
export function logEvent(logger: Logger, event: ClusterEvent): void {
  const line = toLine(event);
  if (line !== undefined) log(logger, line, event);
}

/** Logs the reason for which the cluster has ended by itself. */
export function logEnd(logger: Logger, error: RaftError): void {
  log(logger, { level: "error", message: error.message }, { error });
}

/** Logs a problem that flotilla recovers from by itself. */
export function logWarning(logger: Logger, error: RaftError): void {
  log(logger, { level: "warn", message: error.message }, { error });
}

/** Logs a line that belongs to no event and no error. */
export function logText(logger: Logger, level: keyof Logger, message: string): void {
  log(logger, { level, message }, {});
}

/** An error of the logger becomes an uncaught exception of its own, so that it does not interrupt the caller. */
function log(logger: Logger, { level, message }: Line, fields: object): void {
  try {
    logger[level](message, fields);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

function toLine(event: ClusterEvent): Line | undefined {
  switch (event.type) {
    case "up":
      return { level: "info", message: `${event.peer} is up, incarnation ${event.incarnation}` };
    case "verify": {
      const percent = Math.floor(event.fraction * 100);
      return { level: "debug", message: `${event.peer} has ${percent} % of its store verified` };
    }
    case "leader":
      return { level: "info", message: `${event.peer} leads in term ${event.term}` };
    case "crash":
      return event.requested
        ? { level: "info", message: `${event.peer} was crashed, as asked` }
        : { level: "warn", message: `${event.peer} died: ${event.error?.message ?? "the reason is unknown"}` };
    case "disk-full":
      return { level: "error", message: `${event.peer} waits until its storage has room: ${event.error.message}` };
    case "restart":
      return event.error === undefined
        ? { level: "info", message: `${event.peer} starts again in ${event.delayMs} ms` }
        : {
            level: "warn",
            message: `${event.peer} could not be started, and is tried again in ${event.delayMs} ms: ${event.error.message}`,
          };
    case "given-up":
      return { level: "error", message: `${event.peer} is given up: ${event.error.code}: ${event.error.message}` };
    case "wedged":
      return { level: "error", message: `${event.peer} hangs in native code and cannot be ended` };
    case "down":
      return { level: "info", message: `${event.peer} was stopped` };
    case "paused":
      return { level: "info", message: `${event.peer} is paused` };
    case "resumed":
      return { level: "info", message: `${event.peer} goes on` };
    case "snapshot": {
      const did = event.installed ? "installed the leader's snapshot" : "took a snapshot";
      return { level: "debug", message: `${event.peer} ${did} of entry ${event.index}, ${event.bytes} bytes` };
    }
    case "snapshot-failed":
      return { level: "warn", message: `${event.peer} could not take a snapshot: ${event.error.message}` };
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
