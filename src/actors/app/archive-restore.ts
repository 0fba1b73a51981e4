import { invariant } from "../../base/errors/errors.ts";
import type { ArchiveSettings } from "../../cluster/archive/archived-log.ts";
import { prepareStart } from "../../cluster/archive/restoring/prepare-start.ts";
import { type ArchiveRestore, restoreArchive } from "../../cluster/archive/restoring/restore-archive.ts";
import { notingTakeover, type OnTakeover } from "../../cluster/archive/takeover-note.ts";
import type { RestoreResult } from "../../cluster/backup/make-cluster.ts";
import { holdsObjects } from "../../cluster/backup/object-backups.ts";
import type { StoredVersions } from "../../cluster/deploy/version-check.ts";
import type { Directories } from "../../cluster/directory/stored-cluster.ts";
import { logText } from "../../cluster/monitoring/logger.ts";
import type { ParsedOptions } from "../../cluster/options/supervisor-options.ts";
import type { Replay } from "../../cluster/replica/replay.ts";
import { checkHome, ownModule } from "../../home.ts";
import { kindOfModule } from "../../machine/release/kinds.ts";
import { VersionScanner } from "../../machine/release/versions.ts";
import type { DurableStateMachine, StateMachine } from "../../machine/state-machine.ts";
import type { PeerId } from "../../raft/message.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";
import type { BackupPart, OpenBackup } from "../../storage/backup/read-backup.ts";
import { type RestoredStore, restoreStore } from "../../storage/backup/restore-store.ts";
import { lazyImport } from "../../storage/files/lazy-import.ts";
import { checkFlushes } from "../../storage/files/sync.ts";

// Joins a restore from an archive with the state machine: the log of objects is applied during the restore, and a start
// tries its code before it takes over.

/** What the caller of a start adds to its restore. */
export interface StartHooks {
  /** Throws if the objects cannot be opened on this state. What it changes there is discarded. */
  readonly tryObjects?: (state: Pick<StateMachine, "apply" | "query">) => Promise<void>;
  readonly onTakeover?: OnTakeover;
}

/** Implements `restore` for an archive. */
export function restoreFromArchive(
  url: string,
  directories: Directories,
  options: ArchiveRestore,
): Promise<RestoreResult> {
  const createStore: typeof restoreStore = async (backup, target) =>
    holdsObjects(backup.header) ? (await replayObjects(target)).run(backup) : restoreStore(backup, target);
  return notingTakeover((onTakeover) => restoreArchive(url, directories, { ...options, createStore, onTakeover }));
}

/**
 * Restores the archive if a start needs that; see `prepareStart`. Whatever can refuse this release is tried before the
 * takeover, so that the previous release keeps serving.
 * @param peers undefined unless the option was given.
 */
export function restoreForStart(
  archive: ArchiveSettings,
  options: ParsedOptions,
  peers: readonly PeerId[] | undefined,
  { tryObjects, onTakeover }: StartHooks,
): Promise<void> {
  const { directory, directories, durability, logger, machine, stuckMs } = options;
  const kind = kindOfModule(machine.module);
  let replay: Replay | undefined;
  let scanner = new VersionScanner();
  const createStore = async (backup: OpenBackup, target: RestoredStore) => {
    scanner = new VersionScanner();
    if (kind !== "objects") return restoreStore(kind === "own" ? scanning(backup, scanner) : backup, target);
    replay = await replayObjects(target);
    await replay.run(backup);
  };
  const probe = async (stores: readonly StoredVersions[]) => {
    const { probeMachine } = await lazyImport(() => import("../../cluster/deploy/probe/probe-machine.ts"));
    return probeMachine({ machine, stores, checks: options.checks }, stuckMs);
  };
  // A module of the user's may export a built-in map again.
  const findKind = async () => (kind === "own" ? ((await probe([])).kinds[0] ?? kind) : kind);
  const check = async ({ state, machineNames: names }: BackupHeader) => {
    checkFlushes(durability);
    if (kind === "objects") {
      invariant(replay !== undefined, () => "objects are tried before they are restored");
      await tryObjects?.(replay.fork());
    } else if (kind === "own") {
      const stored = { name: archive.url, state: state?.index ? state : undefined, runs: scanner.runs, names };
      await probe([stored]);
    }
  };
  // A restored cluster must have the peers that `openCluster` expects.
  const start = { peers: directories ? peers : options.peers, findKind, createStore, check, onTakeover };
  const log = (message: string) => logger && logText(logger, "info", message);
  return prepareStart(archive, directories ?? (directory as string), start, log);
}

/** The same backup, whose log the scanner sees as it is read. */
function scanning(backup: OpenBackup, scanner: VersionScanner): OpenBackup {
  async function* parts(): AsyncGenerator<BackupPart> {
    for await (const part of backup.parts) {
      if (part.kind === "log") for (const batch of part.batches) scanner.add(batch);
      yield part;
    }
  }
  return {
    get header() {
      return backup.header;
    },
    parts: parts(),
  };
}

/** The object store is loaded by its URL, as in a peer. */
async function replayObjects(target: RestoredStore): Promise<Replay> {
  checkHome();
  const { Replay } = await lazyImport(() => import("../../cluster/replica/replay.ts"));
  const { href } = ownModule("services/object/store/object-store");
  const { default: ObjectStore }: { default: new () => DurableStateMachine } = await lazyImport(
    () => import(/* @vite-ignore */ href),
  );
  return Replay.open(() => new ObjectStore(), target);
}
