import { RaftError } from "../../../base/errors/errors.ts";
import { OBJECT_VERSIONS } from "../../../machine/offers.ts";
import { markIn, markInForce } from "../../../machine/release/versions.ts";
import type { Batch } from "../../../raft/entry.ts";
import { type BackupEncoder, type BackupHeader, INITIAL_STATE } from "../../../storage/backup/backup-format.ts";
import { wallNow } from "../../../timers.ts";
import { VERSION } from "../../../version.ts";
import { formerOfHosts } from "../constructor-seed.ts";
import { asText, decodeJson, type Guard, type Layout, type Manifest } from "../layout.ts";
import { unrecordedVersion } from "../log/log-versions.ts";
import { type Outline, type PrefixReader, readChunks, readLog, stampLog } from "../log/stored-log.ts";

/** The peers of a cluster that is created from the data in etcd. */
const PEERS = ["p1", "p2", "p3"];
/** A snapshot in etcd and the log after it, as a backup. */
export interface BackupContent {
  readonly header: BackupHeader;
  /** Reads the snapshot, and encodes all but the end marker. @throws as {@link contentOf} does. */
  encode(encoder: BackupEncoder): AsyncGenerator<Uint8Array>;
}

/**
 * Reads the log of an outline.
 * @throws Replaced; RaftError `ERR_INVALID_OPTION` if no complete log exists; `ERR_STORAGE_LOST`; EtcdError
 */
export async function contentOf(place: PrefixReader, outline: Outline): Promise<BackupContent> {
  const { layout } = place;
  const startedAt = new Date(wallNow()).toISOString();
  const guard = guardOf(outline, layout);
  const manifest = outline.manifest && decodeJson<Manifest>(layout.manifest, outline.manifest.value);
  const { index, term, time, version, bytes } = manifest ?? INITIAL_STATE;
  const batches = stampLog((await readLog(place, outline, manifest)).batches, { index, term, time }, layout);
  const mark = markInForce({ ...manifest, commandVersion: commandVersionOf(guard, manifest, batches) });
  const state = { index, term, time, version, ...mark, bytes };
  const lastIndex = batches.at(-1)?.lastIndex ?? index;
  const header: BackupHeader = {
    flotilla: VERSION,
    time: startedAt,
    cluster: guard.cluster,
    former: formerOfHosts(guard.cluster, guard.past, guard.kinds),
    peers: PEERS,
    machineKinds: guard.kinds,
    currentTerm: batches.at(-1)?.term ?? term,
    // Without any entries, the new cluster starts like any other: with its configuration.
    ...(lastIndex === 0 ? { state: null, lastIndex: 1 } : { state, lastIndex }),
  };
  return {
    header,
    async *encode(encoder) {
      yield* encoder.begin(header);
      if (manifest !== undefined && index > 0) {
        for await (const chunk of readChunks(place, outline, manifest)) {
          for (const blocks of encoder.content("state", chunk)) yield* blocks;
        }
      }
      for (const batch of batches) for (const blocks of encoder.content("log", batch.bytes)) yield* blocks;
    },
  };
}

/** The version in force after the snapshot. A backup has no guard, so it must say what only the guard knows. */
function commandVersionOf(guard: Guard, manifest: Manifest | undefined, log: readonly Batch[]): number | undefined {
  if (manifest === undefined || manifest.commandVersion !== undefined) return manifest?.commandVersion;
  const mayBeOwn = guard.kinds?.includes("own") ?? manifest.version < OBJECT_VERSIONS;
  const hasMark = log.some((batch) => typeof markIn(batch) === "object");
  return mayBeOwn && !hasMark ? unrecordedVersion(guard, manifest.generation) : undefined;
}

function guardOf({ guard: found }: Outline, layout: Layout): Guard {
  const guard = found && decodeJson<Guard>(layout.guard, found.value);
  if (guard !== undefined && !guard.isFilling) return guard;
  const text = asText(layout.prefix);
  const prefix = JSON.stringify(text);
  const slash = text.endsWith("/") ? "" : ", and whether it ends with a slash";
  const problem =
    guard === undefined
      ? `no state machine has the prefix ${prefix} in etcd. Check the prefix${slash}`
      : `a move to the prefix ${prefix} is unfinished. Repeat it, or keep using the source directory`;
  throw new RaftError("ERR_INVALID_OPTION", problem);
}
