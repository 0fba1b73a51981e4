import { readFileSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../../base/errors/errors.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import type { PeerId } from "../../../raft/message.ts";
import { replaceSynced } from "../../../storage/files/durable-files.ts";
import { isFull } from "../../../storage/files/free-space.ts";

/**
 * No peer can have this name. It is not a hidden file, so that it is removed and copied along with the stores, and file
 * watchers do not mistake it for source code.
 */
const MARKER_FILE = "object@format";

/**
 * The progress of a directory's upgrade. A directory without a marker is checked, so losing the marker only costs time.
 */
export interface Marker {
  /** The cluster that the marker refers to. A restored backup has a different id. */
  readonly cluster: string;
  /** 1 until a conversion has ended; then the format with which the cluster was last started. */
  readonly format: number;
  /** The peers whose stores are being replaced. */
  readonly rebuilding?: readonly PeerId[];
}

/** Undefined if there is no readable marker of this cluster. */
export function readMarker(directory: string, cluster: string): Marker | undefined {
  const marker = unlessThrown((): Marker => JSON.parse(readFileSync(join(directory, MARKER_FILE), "utf8")));
  return marker?.cluster === cluster ? marker : undefined;
}

/** @throws RaftError `ERR_STORAGE_FULL`, `ERR_STORAGE_FAILED` */
export function writeMarker(directory: string, marker: Marker): void {
  const file = join(directory, MARKER_FILE);
  try {
    replaceSynced(file, `${JSON.stringify(marker)}\n`);
  } catch (cause) {
    const code = isFull(cause) ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED";
    throw new RaftError(code, `cannot write ${file}: ${(cause as Error).message}`, { cause });
  }
}
