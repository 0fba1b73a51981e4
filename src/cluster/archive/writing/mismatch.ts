import { RaftError } from "../../../base/errors/errors.ts";
import type { TakeoverHeader } from "../format.ts";
import { timeText } from "../times.ts";

const IF_COPY =
  "If this directory is a copy, open it with readOnly: true, since a plain start would run its timers and tasks again " +
  "(without objects, leave out the option archive)";
const TAKE_OVER = "`flotilla restore <archive> <empty directory> --take-over`";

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
  const advice = `To serve its data, give it an empty archive; to serve the archive's, run ${TAKE_OVER}`;
  return new Mismatch(`the archive ${url} ${problem}. ${IF_COPY}. ${advice}`, false);
}

/** The archive's last file cannot be read, so it is unknown whose history it has. */
export function damagedEnd(url: string, damage: string): Mismatch {
  const advice = "Bring that file back, or give this directory an empty archive";
  return new Mismatch(`the archive ${url} cannot be continued: ${damage}. ${advice}`, false);
}

/** What a directory has had to do with an archive that is another cluster's, and the advice for the likely cause. */
const ADVICE_BY_PAST = {
  none: `${IF_COPY}. Otherwise keep only that cluster, or give this one an empty archive`,
  foundEmpty: "It seems that two instances were started at once: keep the other one, and move this directory away",
  written:
    "If two instances were started at once, keep the other one, and move this directory away. If this one has the data " +
    "that counts, give it an empty archive",
};

/** The archive is another cluster's. A directory that has never been its writer must not serve. */
export function writtenByOther(url: string, writer: string, own: string, past: keyof typeof ADVICE_BY_PAST): Mismatch {
  const problem = `the archive ${url} is written by the cluster ${writer}, and this directory has ${own}`;
  return new Mismatch(`${problem}. ${ADVICE_BY_PAST[past]}`, past !== "written");
}

export function takenOver(url: string, { cluster, time }: TakeoverHeader): Mismatch {
  const problem = `the cluster ${cluster} has taken the archive ${url} over at ${timeText(time)}`;
  const advice =
    "Use that cluster, since this directory is outdated. To read calls that it had not archived, open it with " +
    `readOnly: true. To serve from this machine instead, run ${TAKE_OVER}`;
  return new Mismatch(`${problem}. ${advice}`, true);
}
