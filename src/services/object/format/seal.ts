import type { Peer } from "../../../actors/peer-handle.ts";
import type { Supervisor } from "../../../actors/supervisor.ts";
import { RaftError } from "../../../base/errors.ts";
import type { PeerId } from "../../../raft/message.ts";
import { majority } from "../../../raft/quorum.ts";
import { delay, performance } from "../../../timers.ts";
import { OPEN_MS } from "../executor/executor.ts";
import { HEAD, STORE_FORMAT } from "../store/protocol.ts";

/** How long the other peers are waited for once a majority is sealed, in milliseconds. */
const GRACE_MS = 1_000;
const POLL_MS = 2;
const RETRY_MS = 50;

/**
 * Makes the peers write their states back and take snapshots, which record the store's format. An earlier version refuses
 * those and their backups, whereas it would misread new commits in a log. So this precedes the first commit. A majority
 * suffices, since the others cannot serve without it. The work does not grow with the data.
 * @throws RaftError as `Session.read` does; `ERR_TIMEOUT` if no majority takes a snapshot.
 */
export async function seal(supervisor: Supervisor): Promise<void> {
  const { index } = await supervisor.session().read(HEAD, { timeoutMs: OPEN_MS });
  const done = new AbortController();
  const { signal } = done;
  const { peers, configuration } = supervisor;
  const sealed = new Set<PeerId>();
  let failure: RaftError | undefined;
  const sealPeer = async (peer: Peer) => {
    while (!signal.aborted && !sealed.has(peer.id)) {
      try {
        await peer.query(HEAD, { consistency: "local", minIndex: index, timeoutMs: OPEN_MS, signal });
        if ((await peer.snapshot()) >= index) sealed.add(peer.id);
      } catch (error) {
        failure = error as RaftError;
        await delay(RETRY_MS, undefined, { signal }).catch(() => {});
      }
    }
  };
  const { voters } = configuration;
  const hasMajority = () => voters.filter((id) => sealed.has(id)).length >= majority(voters.length);
  for (const peer of peers) void sealPeer(peer);
  await until(() => hasMajority() || failure?.code === "ERR_STOPPED", OPEN_MS);
  if (hasMajority()) await until(() => sealed.size === peers.length, GRACE_MS);
  done.abort();
  if (hasMajority()) return;
  const message = `no majority of ${voters.join(", ")} has saved the objects in format ${STORE_FORMAT} within ${OPEN_MS} ms`;
  throw failure ?? new RaftError("ERR_TIMEOUT", message);
}

async function until(isDone: () => boolean, timeoutMs: number): Promise<void> {
  for (const end = performance.now() + timeoutMs; !isDone() && performance.now() < end; ) await delay(POLL_MS);
}
