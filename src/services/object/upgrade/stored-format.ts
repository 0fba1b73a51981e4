import { join } from "node:path";
import { equalBytes } from "../../../base/bytes/bytes.ts";
import type { Identity } from "../../../cluster/directory/identity.ts";
import { decodeWithin, pack } from "../../../machine/codec/codec.ts";
import { OBJECT_VERSIONS } from "../../../machine/offers.ts";
import { SESSION_HEADER_BYTES } from "../../../machine/sessions.ts";
import { EntryKind } from "../../../raft/entry.ts";
import { inspectStore } from "../../../storage/inspection/inspect-store.ts";
import type { EntryReport } from "../../../storage/inspection/store-report.ts";
import { findHolder, isElsewhere } from "../../../storage/lock/holder.ts";
import { HELD_STEP, STORE_FORMAT, UPGRADE_STEP } from "../store/protocol.ts";
import { readMarker } from "./format-marker.ts";

/** The only format that sends a {@link HELD_STEP}. */
const HELD_FORMAT = 11;

/**
 * Whether a directory may have data of format 1, or of another state machine. Without a marker, as after a restore, the
 * stores are inspected. If one cannot be read, the answer is yes: converting data that needs no conversion only takes
 * time.
 */
export async function mayBeFormat1(directory: string, { cluster, peers }: Identity): Promise<boolean> {
  const marker = readMarker(directory, cluster);
  if (marker !== undefined) return marker.format === 1;
  const holder = findHolder(directory);
  // LMDB coordinates readers and writers on one machine only.
  if (holder !== undefined && isElsewhere(directory, holder)) return true;
  const paths = Object.entries(peers).flatMap(([peer, { born }]) => (born ? [join(directory, peer)] : []));
  return (await Promise.all(paths.map((path) => isObjectStore(path).catch(() => false)))).includes(false);
}

/**
 * Decided by the snapshot, or else the log. The on-disk state is not conclusive: after an interrupted conversion, calls
 * of format 1 may follow it.
 */
async function isObjectStore(path: string): Promise<boolean> {
  const { snapshot, problems } = await inspectStore(path, { depth: "ends" });
  if (problems.length > 0) return false;
  if (snapshot !== undefined) return snapshot.version >= OBJECT_VERSIONS;
  let first: Uint8Array | undefined;
  const onEntries = (entries: readonly EntryReport[]) => {
    first ??= entries.map(commandIn).find((command) => command.length > 0);
  };
  const report = await inspectStore(path, { entries: [1, Number.MAX_SAFE_INTEGER], onEntries });
  if (report.problems.length > 0) return false;
  if (first === undefined) return true;
  const command = decodeWithin(first, 0, first.length);
  return Array.isArray(command) && typeof command[0] === "number";
}

/** The `version` of the state machine that a store needs. It means nothing if there are problems. */
export interface StoredVersion {
  readonly version: number;
  readonly problems: readonly string[];
}

/**
 * A copy from an archive or from hosts may have only a log, or a state that is older than its log. But the first process
 * of format 11 that opens the objects sends a {@link HELD_STEP}, and that of a later one an {@link UPGRADE_STEP}.
 */
export async function storedVersion(path: string): Promise<StoredVersion> {
  const { snapshot, applied, problems } = await inspectStore(path, { depth: "ends" });
  let version = Math.max(snapshot?.version ?? 0, applied?.version ?? 0);
  if (problems.length > 0 || version >= OBJECT_VERSIONS + STORE_FORMAT) return { version, problems };
  const marks = new Map([[HELD_FORMAT, pack([HELD_STEP])]]);
  for (let format = HELD_FORMAT + 1; format <= STORE_FORMAT; format++) marks.set(format, pack([UPGRADE_STEP, format]));
  const onEntries = (entries: readonly EntryReport[]) => {
    for (const [format, mark] of marks) {
      const isMarked = entries.some((entry) => equalBytes(commandIn(entry), mark));
      if (isMarked) version = Math.max(version, OBJECT_VERSIONS + format);
    }
  };
  const report = await inspectStore(path, { entries: [1, Number.MAX_SAFE_INTEGER], onEntries });
  return { version, problems: report.problems };
}

/** Empty if the entry has none. */
function commandIn({ kind, data }: EntryReport): Uint8Array {
  if (kind === EntryKind.command) return data;
  return data.subarray(kind === EntryKind.sessionCommand ? SESSION_HEADER_BYTES : data.length);
}
