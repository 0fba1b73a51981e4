import { RaftError } from "../../base/errors.ts";
import { Host } from "../../hosts/host.ts";
import { NO_FORMER_HOST } from "../../hosts/join.ts";
import { type Code, decodeJson, type Guard } from "../../hosts/layout.ts";
import { at } from "../../hosts/move.ts";
import type { EtcdOptions, HostOptions } from "../../hosts/options.ts";
import { OBJECT_VERSIONS } from "../../machine/offers.ts";
import { delay, performance } from "../../timers.ts";
import { storeMachine } from "../store/engine-options.ts";
import { type Command, type Head, type Query, RELEASE } from "../store/protocol.ts";
import { IMPORTED } from "./import-snapshot.ts";
import { replayMachine, type Upgrade } from "./options.ts";
import { explainReplay, IS_UPGRADED, NEEDS_REPLAY, SEE_MANUAL, says } from "./refusals.ts";

/*
 * A host of the object store takes over a prefix automatically if no batches follow the last snapshot, and imports that
 * snapshot. Otherwise a host with the old machine replays the batches and writes a snapshot, either when it stops or
 * when a host of the store requests the handover. Writing a snapshot is atomic, so a kill leaves either the old state
 * or the new one.
 *
 * The old machine of format 2 is the store itself, since the commands of that format have kept their meaning.
 */

/** Several hosts may replay at once and each leave the snapshot to another. They then retry after a random delay. */
const MAX_ATTEMPTS = 10;
const MAX_PAUSE_MS = 1_000;
/** Longer than the lease of a host that has died. */
const LEASE_MS = 15_000;
const POLL_MS = 200;

/** The options of the object store's host, and the user's `stuckMs`, which limits replayed calls. */
interface Upgrading {
  readonly options: HostOptions;
  readonly stuckMs: number;
  readonly upgrade: Upgrade;
}

/** What a prefix holds at one moment. */
interface Status {
  readonly code: Code | undefined;
  /** Changes when a snapshot is written or other code takes over. */
  readonly progress: string;
  readonly hosts: number;
}

/**
 * Starts a host of the object store, after upgrading data of an earlier format.
 * @throws RaftError as `Host.start` does; `ERR_MACHINE_MODULE` or `ERR_MACHINE_STUCK` if calls cannot be replayed.
 */
export async function startUpgradedHost(upgrading: Upgrading): Promise<Host> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await startStore(upgrading.options);
    } catch (error) {
      // A prefix that was moved from a directory does not record its code, so the store runs into the calls itself.
      const isMoved = says(error, NEEDS_REPLAY);
      if (!isMoved && !says(error, NO_FORMER_HOST)) throw error;
      const status = await statusOf(upgrading.options.etcd);
      // Only the machine of format 1 has a hash. If the code is not old, this store has taken over meanwhile.
      const isOld = isMoved || Boolean(status.code?.hash) || isFormat2(status.code);
      if (attempt === MAX_ATTEMPTS) throw isOld ? noSnapshot(error) : error;
      if (isOld) await replay(upgrading, status, !isMoved && isFormat2(status.code));
    }
    if (attempt > 1) await delay(Math.random() * MAX_PAUSE_MS);
  }
}

async function startStore(options: HostOptions): Promise<Host> {
  const host = await Host.start(options);
  try {
    const query: Query = { ask: "head", classes: [] };
    const { version } = await host.query<Head>(query, { consistency: "local" });
    // The first command of format 2 tells the store that no calls of format 1 follow.
    if (version.startsWith(IMPORTED)) await host.session().propose([RELEASE, "", false] satisfies Command);
    return host;
  } catch (error) {
    await host.stop();
    throw error;
  }
}

/** Returns without an error if another host has made progress in the meantime. */
async function replay(
  { options, stuckMs, upgrade }: Upgrading,
  { code, progress }: Status,
  isStore: boolean,
): Promise<void> {
  const machine = isStore ? storeMachine({ isShared: true, format: 2 }) : replayMachine(upgrade, code);
  // Only a host that is alone writes a snapshot when it stops.
  for (const until = performance.now() + LEASE_MS; performance.now() < until; await delay(POLL_MS)) {
    const status = await statusOf(options.etcd);
    if (status.progress !== progress) return;
    if (status.hosts === 0) break;
  }
  try {
    const host = await Host.start({
      ...options,
      machine,
      ...(!isStore && { stuckMs }),
      logger: undefined,
      trace: false,
    });
    await host.stop();
  } catch (error) {
    if (!says(error, IS_UPGRADED) && (await statusOf(options.etcd)).progress === progress) throw explainReplay(error);
  }
}

function isFormat2(code: Code | undefined): boolean {
  return code?.version === OBJECT_VERSIONS + 2;
}

function noSnapshot(cause: unknown): RaftError {
  const message =
    `${NEEDS_REPLAY}. They were replayed, but no snapshot of the result was written. ` +
    `Make sure that etcd has free space for one, and start a single host. ${SEE_MANUAL}`;
  return new RaftError("ERR_STORAGE_FAILED", message, { cause });
}

function statusOf(etcd: EtcdOptions): Promise<Status> {
  return at(etcd, new AbortController().signal, async ({ requests, layout }) => {
    const [guard] = (await requests.call("Range", { key: layout.guard })).kvs;
    const [manifest] = (await requests.call("Range", { key: layout.manifest })).kvs;
    const { count: hosts } = await requests.call("Range", { ...layout.hosts, count_only: true });
    const code = (guard && decodeJson<Guard>(guard.key, guard.value).code) ?? undefined;
    return { code, progress: JSON.stringify([code, manifest?.mod_revision]), hosts };
  });
}
