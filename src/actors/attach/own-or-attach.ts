import { RaftError } from "../../base/errors/errors.ts";
import { backoff } from "../../base/time/backoff.ts";
import { codeOf } from "../../storage/files/system-calls.ts";
import { delay, performance } from "../../timers.ts";
import { type Attachment, findOwner, type Search } from "./connect.ts";
import { Relay, type RelayOptions } from "./relay.ts";
import { type Survey, surveyAll } from "./survey.ts";

/**
 * How long to wait for a silent socket before trying the lock, since the socket may not be the holder's. The timeout
 * doubles with each round, so that a busy owner has time to answer.
 */
const PATIENCE_MS = [1_000, 16_000] as const;
/** How long a holder may be without a socket that answers: it may be dying, or about to replace a removed one. */
const GRACE_MS = 3_000;
/** The delay between two rounds, with up to `spread` of random jitter, so that contenders do not collide again. */
const PAUSE_MS = { least: 10, spread: 100 } as const;
/** How often a missing directory is created again. The limit is for file systems that fail every write with ENOENT. */
const MAX_CREATIONS = 32;
/** What to do about an owner that has no socket, and about one whose socket refuses or closes connections. */
const ADVICE = {
  nobody: "run both on the same machine and pass `attach: true` in both",
  dead: "run both on the same machine. If they are, that process has no free file descriptors: raise its limit",
} as const;

/** The directory's cluster, which this process runs. */
export interface Ownership<Supervisor> {
  readonly supervisor: Supervisor;
  readonly relay: Relay;
}

/**
 * Attaches to the owner of existing directories, or becomes the owner. Their locks decide between several processes
 * that try. It waits as long as an owner is starting.
 * @param check throws if no cluster may be started in what was found. Nothing has been written then.
 * @param create creates the only directory, if this process may do so. A refused first start removes it.
 * @returns undefined if the signal was aborted.
 * @throws RaftError `ERR_DIRECTORY_IN_USE` if the owner accepts no other processes; the errors of `start` and of
 * {@link findOwner}.
 */
export async function ownOrAttach<Supervisor>(
  search: Search & RelayOptions,
  check: (surveys: readonly Survey[]) => void,
  start: () => Promise<Supervisor>,
  create?: () => void,
): Promise<Ownership<Supervisor> | Attachment | undefined> {
  const { directories, signal } = search;
  /** The holder that had no socket in the last rounds, and since when. */
  let suspect: { readonly holder: string; readonly since: number; advice: string } | undefined;
  let unsureRounds = 0;
  let surveys = await surveyAll(directories);
  while (!signal.aborted) {
    const holder = holderIn(surveys);
    const found = await findOwner(search, surveys, backoff(PATIENCE_MS, unsureRounds)).catch((error: Error) => {
      if (create === undefined || !isMissing(error)) throw error;
      return "nobody" as const;
    });
    if (typeof found === "object") return found;
    if (signal.aborted) break;
    check(surveys);
    const present = usable(surveys, directories);
    const relay = await (create === undefined ? Relay.open(search, present) : openCreating(search, present, create));
    try {
      return { supervisor: await start(), relay };
    } catch (error) {
      await relay.close();
      if (!(error instanceof RaftError) || error.code !== "ERR_DIRECTORY_IN_USE") throw error;
      await delay(PAUSE_MS.least + Math.random() * PAUSE_MS.spread);
      surveys = await surveyAll(directories);
      if (found === "unsure") unsureRounds++;
      else if (holder !== "" && holder === holderIn(surveys)) {
        if (suspect?.holder !== holder) suspect = { holder, since: performance.now(), advice: ADVICE.dead };
        // A socket that is dead in only some rounds belongs to another contender, which is closing it.
        if (found === "nobody") suspect.advice = ADVICE.nobody;
        if (performance.now() - suspect.since > GRACE_MS) throw notShared(error, suspect.advice);
      }
    }
  }
  return undefined;
}

/**
 * Opens the relay in a directory that may have been removed, before or after its survey. The socket then keeps it from
 * being removed, and tells other processes to wait for this start.
 */
async function openCreating(options: RelayOptions, present: readonly string[], create: () => void): Promise<Relay> {
  for (let creations = 0; ; creations++) {
    try {
      if (creations > 0) create();
      return await Relay.open(options, options.directories);
    } catch (error) {
      if (isMissing(error as Error) && creations < MAX_CREATIONS) continue;
      // The start explains why the directory cannot be read.
      if (present.length === 0) return Relay.open(options, present);
      throw error;
    }
  }
}

function isMissing(error: Error): boolean {
  return codeOf(error.cause ?? error) === "ENOENT";
}

/** Names the holder of the first lock, which decides the ownership. Empty if there is none. */
function holderIn(surveys: readonly Survey[]): string {
  const [holder] = surveys.flatMap((survey) => survey.holder ?? []);
  return holder?.owner ?? holder?.token ?? "";
}

/** The directories that a start would use: those of a cluster, or all if it would create one. Others may be mount points. */
function usable(surveys: readonly Survey[], directories: readonly string[]): readonly string[] {
  const marked = surveys.filter(({ hasIdentity }) => hasIdentity).map(({ directory }) => directory);
  return marked.length === 0 && surveys.length === directories.length ? directories : marked;
}

function notShared({ code, message }: RaftError, advice: string): RaftError {
  return new RaftError(code, `${message}, which accepts no other processes; to share it, ${advice}`);
}
