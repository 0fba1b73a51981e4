/** The options of `health`. */
export interface HealthOptions {
  /**
   * After how many milliseconds a due timer, a due task or a consumer's next event is overdue. Default 600,000. The
   * archive may lag by this much beyond its interval, but by at most a minute.
   */
  readonly overdueMs?: number | undefined;
  /** The status is "failing" if a call gets no answer within this many milliseconds. Default 5,000. */
  readonly timeoutMs?: number | undefined;
}

/** The kind of a problem. The first two have the status "failing". Later versions may add codes. */
export type ProblemCode =
  | "stopped"
  | "calls-fail"
  | "busy"
  | "peer-down"
  | "peer-lagging"
  | "peer-damaged"
  | "peer-replaying"
  | "results-differ"
  | "snapshot-failed"
  | "repair-failed"
  | "replacement-unfinished"
  | "placement"
  | "elections"
  | "disk-low"
  | "archive-lag"
  | "archive-failed"
  | "method-failing"
  | "tasks-failing"
  | "tasks-failed"
  | "tasks-overdue"
  | "queue-paused"
  | "timers-failing"
  | "timers-failed"
  | "timers-overdue"
  | "consumer-lag"
  | "class-unmigrated"
  | "index-unavailable";

/** Something that needs an operator's attention. */
export interface HealthProblem {
  readonly code: ProblemCode;
  readonly status: "warning" | "failing";
  /** One sentence without a full stop, such as "200 tasks of the queue sms have failed". */
  readonly message: string;
  /** What to do, and the cause if it is known. */
  readonly advice: string;
  /** The name of the queue that it concerns, if any. */
  readonly queue?: string;
  /** The name of the class that it concerns, if any. */
  readonly class?: string;
  /** The name of the index that it concerns, if any. */
  readonly index?: string;
  /** The method that it concerns, if any, as in "Invoice.collect". */
  readonly method?: string;
  /** The name of the consumer that it concerns, if any. */
  readonly consumer?: string;
}

/** The result of `health`. It is plain JSON. */
export interface Health {
  /** "failing" if calls fail, and "warning" if there is any other problem. */
  readonly status: "ok" | "warning" | "failing";
  /** One that is "failing" comes first. */
  readonly problems: readonly HealthProblem[];
  /** A sentence for each part that this process could not check. These do not affect the status. */
  readonly unseen: readonly string[];
  /** For how long committed calls have waited to be archived. Present only in the process that writes an archive. */
  readonly archiveLagMs?: number;
}

export function warning(code: ProblemCode, message: string, advice: string): HealthProblem {
  return { code, status: "warning", message, advice };
}
