import { RaftError } from "../../base/errors.ts";
import { findHolder } from "../../storage/lock/holder.ts";
import { delay, performance } from "../../timers.ts";
import { type Attachment, findOwner, type Search } from "./connect.ts";
import { Relay, type RelayOptions } from "./relay.ts";

/**
 * How long to wait for a silent socket before trying the lock, whose holder it may not belong to. The time doubles with
 * each round, so that a busy owner gets to answer.
 */
const PATIENCE_MS = { first: 1_000, longest: 16_000 } as const;
/** How long a holder may appear alive after its socket has begun to refuse connections. */
const DYING_MS = 3_000;
/** The pause between two rounds. */
const PAUSE_MS = 10;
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
 * Attaches to the owner of an existing directory, or becomes the owner. The directory's lock decides between several
 * processes that try. It waits as long as an owner is starting.
 * @returns undefined if the signal was aborted.
 * @throws RaftError `ERR_DIRECTORY_IN_USE` if the owner accepts no other processes; the errors of `start` and of
 * {@link findOwner}.
 */
export async function ownOrAttach<Supervisor>(
  search: Search & RelayOptions,
  start: () => Promise<Supervisor>,
): Promise<Ownership<Supervisor> | Attachment | undefined> {
  const { directory, signal } = search;
  const holderNow = () => {
    const holder = findHolder(directory);
    return holder?.owner ?? holder?.token;
  };
  /** The holder that had no socket in the last rounds, and since when. */
  let suspect: { readonly holder: string | undefined; readonly since: number } | undefined;
  let patienceMs: number = PATIENCE_MS.first;
  while (!signal.aborted) {
    const holder = holderNow();
    const found = await findOwner(search, patienceMs);
    if (typeof found === "object") return found;
    if (signal.aborted) break;
    const relay = await Relay.open(search);
    try {
      return { supervisor: await start(), relay };
    } catch (error) {
      await relay.close();
      if (!(error instanceof RaftError) || error.code !== "ERR_DIRECTORY_IN_USE") throw error;
      if (found === "unsure") patienceMs = Math.min(2 * patienceMs, PATIENCE_MS.longest);
      else if (holder !== undefined && holder === holderNow()) {
        if (suspect?.holder !== holder) suspect = { holder, since: performance.now() };
        if (found === "nobody") throw notShared(error, ADVICE.nobody);
        if (performance.now() - suspect.since > DYING_MS) throw notShared(error, ADVICE.dead);
      }
    }
    await delay(PAUSE_MS);
  }
  return undefined;
}

function notShared({ code, message }: RaftError, advice: string): RaftError {
  return new RaftError(code, `${message}, which accepts no other processes; to share it, ${advice}`);
}
