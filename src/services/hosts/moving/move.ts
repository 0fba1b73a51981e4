import { PassThrough } from "node:stream";
import { RaftError } from "../../../base/errors/errors.ts";
import { strictOptions } from "../../../base/options/option-names.ts";
import { SIGNAL } from "../../../base/options/option-types.ts";
import { NODE_CLOCK } from "../../../base/time/clock.ts";
import { makeBackup } from "../../../cluster/backup/make-backup.ts";
import { makeCluster, type RestoreResult } from "../../../cluster/backup/make-cluster.ts";
import { type Directories, findCluster } from "../../../cluster/directory/stored-cluster.ts";
import { parseOptions } from "../../../cluster/options/supervisor-options.ts";
import { openBackup } from "../../../storage/backup/read-backup.ts";
import { type DirectoryLock, lockAsOwner } from "../../../storage/lock/directory-lock.ts";
import { delay, performance } from "../../../timers.ts";
import { EtcdError } from "../../etcd/errors.ts";
import { isDenied, isRefusal, REQUEST_TIMEOUT_MS, refusalOf } from "../connection/etcd.ts";
import { Failover } from "../connection/failover.ts";
import { Members } from "../connection/members.ts";
import { Layout } from "../layout.ts";
import type { PrefixClient } from "../log/stored-log.ts";
import { type EtcdOptions, parseEtcdOptions } from "../options.ts";
import { type MoveResult, Mover } from "./move-in.ts";
import { backupOf } from "./move-out.ts";
import { MOVE_TIMEOUT_MS, MoveRequests } from "./move-requests.ts";

export type { MoveResult };

/** How long a first contact is retried, in milliseconds. This outlasts an election in etcd. */
const REACH_MS = 3_000;
const POLL_MS = 200;

const MOVE_TO = strictOptions("moveToEtcd: ", { signal: SIGNAL });
const MOVE_FROM = strictOptions<MoveFromEtcdOptions>("moveFromEtcd: ", { signal: SIGNAL, peers: true });

/**
 * Moves a stopped cluster, including its sessions, from its directory to an empty prefix in etcd, where `Host.start`
 * can continue it. The directory is left unchanged, so a `Supervisor` can still use it; the two copies are independent.
 * A move can be repeated, and then replaces the earlier one, until a host has started on the prefix.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`; `ERR_INVALID_OPTION` if the prefix has other keys; the errors of `backup`;
 * `ERR_STORAGE_FAILED` if etcd refuses a request, or does not return what was written; `ERR_TIMEOUT` if it does not
 * respond for 15 seconds.
 */
export async function moveToEtcd(
  directory: Directories,
  etcd: EtcdOptions,
  options: { readonly signal?: AbortSignal } = {},
): Promise<MoveResult> {
  MOVE_TO.check(options);
  const { signal = new AbortController().signal } = options;
  const paths = Object.values(findCluster(directory).present);
  return at(etcd, signal, async (place) => {
    const locks: DirectoryLock[] = [];
    try {
      for (const path of paths) locks.push(await lockAsOwner(path));
      const stream = new PassThrough();
      const over = new AbortController();
      // A failure destroys the stream, so the reader reports it.
      const written = makeBackup(directory, stream, { signal: AbortSignal.any([signal, over.signal]) });
      written.catch(() => {});
      try {
        const moved = await new Mover(place).fill(await openBackup(stream));
        await written;
        return moved;
      } finally {
        // Otherwise the process that reads the store would wait forever for the stream to drain.
        over.abort();
        await written.catch(() => {});
      }
    } finally {
      for (const lock of locks) await lock.release();
    }
  });
}

/** The options of {@link moveFromEtcd}. */
export interface MoveFromEtcdOptions {
  readonly signal?: AbortSignal;
  /** The number of peers of the new cluster, or their names. Default: 3, or one for each of several directories. */
  readonly peers?: number | readonly string[] | undefined;
}

/**
 * Creates a new cluster in an empty directory from the snapshot and the log in etcd. All hosts must have stopped or
 * died; it waits up to 13 seconds for the leases of killed hosts to expire. The data in etcd is left unchanged.
 * @throws RaftError `ERR_INVALID_OPTION` if hosts are up, the prefix is empty, or a move to the prefix is unfinished;
 * `ERR_TIMEOUT` if etcd does not respond for 15 seconds; `ERR_STORAGE_FAILED` if it refuses a request; the errors of
 * `restore`.
 */
export async function moveFromEtcd(
  etcd: EtcdOptions,
  directory: Directories,
  options: MoveFromEtcdOptions = {},
): Promise<RestoreResult> {
  MOVE_FROM.check(options);
  const { signal = new AbortController().signal, peers } = options;
  const names = peers === undefined ? undefined : parseOptions({ peers }).peers;
  return at(etcd, signal, (place) => makeCluster(backupOf(place), directory, names, signal, "move"));
}

/**
 * Connects to etcd for the duration of `act`.
 * @param failsFast whether to give up within a few seconds if etcd is unreachable from the start.
 * @throws RaftError `ERR_TIMEOUT` if etcd does not respond for 15 seconds; `ERR_STORAGE_FAILED` or `ERR_STORAGE_FULL`
 * if it refuses a request; any other error of `act`.
 */
export async function at<Result>(
  options: EtcdOptions,
  signal: AbortSignal,
  act: (place: PrefixClient) => Promise<Result>,
  { failsFast = false } = {},
): Promise<Result> {
  const settings = parseEtcdOptions(options);
  const members = await Members.connect(settings);
  const layout = new Layout(settings.prefix);
  try {
    if (failsFast) await reach(members, settings.addresses, signal);
    return await act({
      requests: new MoveRequests(new Failover(members, NODE_CLOCK, Math.random()), NODE_CLOCK, signal, layout.guard),
      layout,
    });
  } catch (error) {
    // `makeCluster` wraps the errors of its source.
    const cause = error instanceof RaftError && error.code === "ERR_STORAGE_FAILED" ? error.cause : error;
    if (!(cause instanceof EtcdError)) throw error;
    if (isDenied(cause)) throw denied(settings.prefix, cause);
    throw isRefusal(cause) ? refusalOf(cause) : noAnswer(settings.addresses, cause);
  } finally {
    members.close();
  }
}

/** Probes all members at once, so that a silent one costs no time. @throws RaftError `ERR_TIMEOUT` if none answers. */
async function reach(members: Members, addresses: readonly string[], signal: AbortSignal): Promise<void> {
  for (const until = performance.now() + REACH_MS; ; await delay(POLL_MS, undefined, { signal })) {
    try {
      return await Promise.any(addresses.map((_, member) => members.probe(member, REQUEST_TIMEOUT_MS)));
    } catch (error) {
      if (performance.now() < until) continue;
      const [cause] = (error as AggregateError).errors as [Error];
      const message =
        `no member of etcd answers at ${addresses.join(", ")}: ${cause.message}. ` +
        "Check the addresses, http or https, the certificates, and that a majority of the members is up";
      throw new RaftError("ERR_TIMEOUT", message, { cause });
    }
  }
}

function denied(prefix: string, cause: EtcdError): RaftError {
  const advice = `Check the user, the password, and that the user has access to the prefix ${JSON.stringify(prefix)}`;
  return new RaftError("ERR_STORAGE_FAILED", `${refusalOf(cause).message}. ${advice}`, { cause });
}

function noAnswer(addresses: readonly string[], cause: Error): RaftError {
  const message =
    `etcd at ${addresses.join(", ")} has not answered for ${MOVE_TIMEOUT_MS / 1_000} seconds: ${cause.message}. ` +
    "Check the addresses and that a majority of the members is up, and try again";
  return new RaftError("ERR_TIMEOUT", message, { cause });
}
