import { RaftError } from "../base/errors.ts";
import type { TakeoverHeader } from "./format.ts";
import { timeText } from "./times.ts";

const COPY_ADVICE =
  "If this directory is a copy, open it with readOnly: true, since a plain start would run its timers and tasks a second " +
  "time (a cluster without objects needs only to leave out the option archive). If it has the data that counts, give it an " +
  "empty archive. If the archive has that data, run `flotilla restore <archive> <empty directory> --take-over`";

/** The archive does not continue this directory's history. Nothing more may be written to it. */
export class Mismatch extends RaftError {
  /** Whether another cluster serves in the place of this one, which must therefore end. */
  readonly isSuperseded: boolean;

  constructor(message: string, isSuperseded: boolean) {
    super("ERR_ARCHIVE_MISMATCH", message);
    this.isSuperseded = isSuperseded;
  }
}

/** The archive has another history, and only a person can tell which of the two counts. */
export function diverged(url: string, problem: string): Mismatch {
  return new Mismatch(`the archive ${url} ${problem}. ${COPY_ADVICE}`, false);
}

/**
 * The archive is another cluster's.
 * @param isNewcomer whether this directory has never been its writer, as when it has lost the race of two first starts.
 */
export function writtenByOther(url: string, writer: string, own: string, isNewcomer: boolean): Mismatch {
  const problem = `the archive ${url} is written by the cluster ${writer}, and this directory has ${own}`;
  const advice = "If two instances were started at once, keep the other one, and move this directory away";
  return new Mismatch(`${problem}. ${advice}. ${COPY_ADVICE}`, isNewcomer);
}

export function takenOver(url: string, { cluster, time }: TakeoverHeader): Mismatch {
  const problem = `the cluster ${cluster} has taken the archive ${url} over at ${timeText(time)}`;
  const advice =
    "This directory is outdated, and must not serve any more. Calls that it had not archived are only here: read them " +
    "with `flotilla objects`, or open it with readOnly: true. To run here again, run " +
    "`flotilla restore <archive> <empty directory> --take-over`";
  return new Mismatch(`${problem}. ${advice}`, true);
}
