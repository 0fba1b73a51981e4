import { errorTagOf } from "../../../../base/errors/error-data.ts";
import { RaftError } from "../../../../base/errors/errors.ts";
import { logText } from "../../../../cluster/monitoring/logger.ts";
import { OBJECT_VERSIONS } from "../../../../machine/offers.ts";
import { delay, performance } from "../../../../timers.ts";
import { Host } from "../../../hosts/host.ts";
import { type Code, decodeJson, type Guard, type Manifest } from "../../../hosts/layout.ts";
import { at } from "../../../hosts/moving/move.ts";
import type { EtcdOptions, HostOptions } from "../../../hosts/options.ts";
import { storeMachine } from "../../store/engine-options.ts";
import { STORE_FORMAT } from "../../store/protocol.ts";
import { needsUpgrade, startStoreHost } from "../start-host.ts";
import { OLD_CALLS, SEE_MANUAL } from "../store/format-errors.ts";
import type { Upgrading } from "../upgrade-options.ts";

/*
 * A host of the object store takes over a prefix automatically if no batches follow the last snapshot.
 * Otherwise a host with the old machine replays the batches and writes a snapshot, either when it stops or
 * when a host of the store requests the handover. Writing a snapshot is atomic, so a kill leaves either the old state
 * or the new one.
 *
 * From format 2 on the old machine is the store itself, since the commands have kept their meaning. The code for format 1
 * is loaded only after the store has refused such data.
 */

/** Several hosts may replay at once and each leave the snapshot to another. They then retry after a random delay. */
const MAX_ATTEMPTS = 10;
const MAX_PAUSE_MS = 1_000;
/** Longer than the lease of a host that has died. */
const LEASE_MS = 15_000;
const POLL_MS = 200;

/** What a prefix holds at one moment. */
interface Status {
  readonly code: Code | undefined;
  /** Changes when a snapshot is written or other code takes over. */
  readonly progress: string;
  readonly hosts: number;
  /** Whether its snapshot must be imported. It outlasts the takeover by the store, until the next one is written. */
  readonly hasOldSnapshot: boolean;
}

/**
 * Upgrades a prefix, and starts a host of the object store.
 * @param refusal the error of the first start, for which `needsUpgrade` is true.
 * @throws RaftError as `Host.start` does; `ERR_MACHINE_MODULE` or `ERR_MACHINE_STUCK` if calls cannot be replayed.
 */
export async function upgradePrefix(upgrading: Upgrading<HostOptions>, refusal: unknown): Promise<Host> {
  const { options } = upgrading;
  if (options.logger) logText(options.logger, "info", `upgrading the objects in etcd to format ${STORE_FORMAT}`);
  for (let attempt = 1, imports = false, error = refusal; ; attempt++) {
    const status = await statusOf(options.etcd);
    // A prefix that was moved from a directory does not record its code, so the store encounters the calls itself.
    // If the code is not old, this store has taken over meanwhile.
    const tag = errorTagOf(error);
    const format = tag === "needs-replay" ? 1 : tag === "needs-import" ? undefined : earlierFormatOf(status.code);
    if (attempt === MAX_ATTEMPTS) throw format === undefined ? error : noSnapshot(error);
    imports ||= format === 1 || status.hasOldSnapshot;
    if (format !== undefined) await replay(upgrading, status, format);
    if (attempt > 1) await delay(Math.random() * MAX_PAUSE_MS);
    try {
      return await startStoreHost({ ...options, machine: storeMachine({ isShared: true }, imports) });
    } catch (thrown) {
      if (!needsUpgrade(thrown)) throw thrown;
      error = thrown;
    }
  }
}

/** Returns without an error if another host has made progress in the meantime. */
async function replay(
  { options, stuckMs, upgrade }: Upgrading<HostOptions>,
  { code, progress, hasOldSnapshot }: Status,
  format: number,
): Promise<void> {
  const legacy = format === 1 ? await import("./replay.ts") : undefined;
  const old =
    legacy === undefined
      ? { machine: storeMachine({ isShared: true, format }, hasOldSnapshot) }
      : { machine: legacy.replayMachine(upgrade, code), stuckMs };
  // Only a host that is alone writes a snapshot when it stops.
  for (const until = performance.now() + LEASE_MS; performance.now() < until; await delay(POLL_MS)) {
    const status = await statusOf(options.etcd);
    if (status.progress !== progress) return;
    if (status.hosts === 0) break;
  }
  try {
    const host = await Host.start({ ...options, ...old, logger: undefined, trace: false });
    await host.stop();
  } catch (error) {
    if (errorTagOf(error) === "is-upgraded" || (await statusOf(options.etcd)).progress !== progress) return;
    throw legacy?.explainReplay(error) ?? error;
  }
}

/** Undefined unless the code is that of an earlier format. Only the machine of format 1 has a hash. */
function earlierFormatOf(code: Code | undefined): number | undefined {
  if (code?.hash) return 1;
  const format = (code?.version ?? 0) - OBJECT_VERSIONS;
  return format >= 2 && format < STORE_FORMAT ? format : undefined;
}

function noSnapshot(cause: unknown): RaftError {
  const message =
    `${OLD_CALLS}. They were replayed, but no snapshot of the result was written. ` +
    `Make sure that etcd has free space for one, and start a single host. ${SEE_MANUAL}`;
  return new RaftError("ERR_STORAGE_FAILED", message, { cause });
}

function statusOf(etcd: EtcdOptions): Promise<Status> {
  return at(etcd, new AbortController().signal, async ({ requests, layout }) => {
    const [guard] = (await requests.call("Range", { key: layout.guard })).kvs;
    const [manifest] = (await requests.call("Range", { key: layout.manifest })).kvs;
    const { count: hosts } = await requests.call("Range", { ...layout.hosts, count_only: true });
    const code = (guard && decodeJson<Guard>(guard.key, guard.value).code) ?? undefined;
    const hasOldSnapshot =
      manifest !== undefined && decodeJson<Manifest>(manifest.key, manifest.value).version < OBJECT_VERSIONS;
    return { code, progress: JSON.stringify([code, manifest?.mod_revision]), hosts, hasOldSnapshot };
  });
}
