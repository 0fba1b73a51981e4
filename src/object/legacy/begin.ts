import type { Session } from "../../actors/client/session.ts";
import type { SupervisorOptions } from "../../actors/options.ts";
import { Supervisor } from "../../actors/supervisor.ts";
import { RaftError } from "../../raft/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { majority } from "../../raft/quorum.ts";
import { hashSeed } from "../../raft/random.ts";
import { delay, performance } from "../../timers.ts";
import type { Begin, Description } from "./object-machine.ts";
import { open } from "./remote.ts";

/** How long a cluster that has started may take to apply its log, in milliseconds. */
const BEGIN_MS = 60_000;
const LOOK_EVERY_MS = 10;

/** A cluster whose peers carry out calls with the class that they have loaded. */
export interface Begun {
  readonly supervisor: Supervisor;
  readonly session: Session;
  readonly description: Description;
  /** The peers that were given up because their logs have calls of another class. It is empty unless the class has changed. */
  readonly behind: readonly PeerId[];
}

/**
 * Starts a cluster, and has its peers carry out further calls with the class that they have loaded.
 * @throws RaftError `ERR_MACHINE_MODULE` if a majority refuses the class, or if it cannot go on with the state. Then nothing is left
 * running.
 */
export async function begin(options: SupervisorOptions): Promise<Begun> {
  const supervisor = await Supervisor.start(options);
  const over = new AbortController();
  const failed = new Map<PeerId, RaftError>();
  try {
    const session = supervisor.session();
    const { description, index, hasChanged } = await Promise.race([
      proposeBegin(session, hashSeed(supervisor.cluster)),
      watchFailures(supervisor, failed, over.signal),
    ]);
    if (hasChanged) await waitForAll(supervisor, index, failed);
    const behind = [...failed.keys()].filter((peer) => isRefusal(failed.get(peer)));
    return { supervisor, session, description, behind: hasChanged ? behind : [] };
  } catch (error) {
    await supervisor.stop();
    throw error;
  } finally {
    over.abort();
  }
}

/**
 * Has further calls carried out with the class that the replicas have loaded.
 * @throws RaftError `ERR_MACHINE_MODULE` if the class cannot go on with the state.
 */
export async function proposeBegin(session: Session, seed: number) {
  const description = open(await session.query({ ask: "description" }, { timeoutMs: BEGIN_MS })) as Description;
  const command: Begin = { begin: description.code, seed };
  const { result, index } = await session.propose(command, { timeoutMs: BEGIN_MS });
  try {
    return { description, index, hasChanged: open(result) === true };
  } catch (cause) {
    const message = `the class cannot be replicated: ${cause instanceof Error ? cause.message : String(cause)}`;
    throw new RaftError("ERR_MACHINE_MODULE", message, { cause });
  }
}

/** Notes why peers are given up. Rejects when a peer refuses the class and no majority is left. */
async function watchFailures(
  supervisor: Supervisor,
  failed: Map<PeerId, RaftError>,
  signal: AbortSignal,
): Promise<never> {
  const events = supervisor.events({ signal });
  for (const peer of supervisor.peers) {
    // The event of a peer that was given up before now is gone. Another start gives another event.
    if ((await peer.status()).state === "given-up") peer.start().catch(() => {});
  }
  for await (const event of events) {
    if (event.type !== "given-up") continue;
    failed.set(event.peer, event.error);
    const refusal = [...failed.values()].find(isRefusal);
    if (refusal !== undefined && supervisor.peers.length - failed.size < majority(supervisor.peers.length)) {
      throw refusal;
    }
  }
  return new Promise(() => {});
}

function isRefusal(error: RaftError | undefined): boolean {
  return error?.code === "ERR_MACHINE_MODULE";
}

/** Waits until each peer has applied the entry or has failed. Stops waiting after `BEGIN_MS`. */
async function waitForAll({ peers }: Supervisor, index: number, failed: ReadonlyMap<PeerId, RaftError>): Promise<void> {
  const until = performance.now() + BEGIN_MS;
  for (const peer of peers) {
    while (!failed.has(peer.id) && (await peer.status()).lastApplied < index && performance.now() < until) {
      await delay(LOOK_EVERY_MS);
    }
  }
}
