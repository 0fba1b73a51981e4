import { readFileSync } from "node:fs";
import { join } from "node:path";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { removeFile } from "../../../base/system/busy-files.ts";
import { writeBesideStore } from "../../directory/beside-store.ts";
import { checkedText, isIntact } from "../../directory/checked-json.ts";

const EVIDENCE_FILE = "evidence";
/** Raise it whenever the meaning of a field or the computation of a digest changes. Evidence of another format is ignored. */
const FORMAT = 4;

/** The outside inputs that a state machine can read without knowing it. */
export type Environment = Readonly<Record<"timeZone" | "locale" | "node", string>>;

/**
 * What a peer had computed from the entries after `base` up to `index`. It is not data: it is never flushed, holds no
 * value of the user's, and proves nothing if it is missing, damaged or stale.
 */
export interface Evidence {
  /** The state machine's version. */
  readonly version: number;
  /** The last entry of the peer's snapshot, or 0. */
  readonly base: number;
  readonly index: number;
  /** The term and the timestamp of that entry, which identify the log. */
  readonly term: number;
  readonly time: number;
  /** The digest of the results of that version's commands. */
  readonly results: number;
  /** The digest of the indexes of the commands that threw, of any version. Missing if 0.3.0 has written the evidence. */
  readonly failures?: number;
  readonly environment: Environment;
}

/** The evidence in a peer's folder, if it is intact and was written for the store with this id. */
export function readEvidence(folder: string, store: string): Evidence | undefined {
  const parsed = unlessThrown(() => JSON.parse(readFileSync(join(folder, EVIDENCE_FILE), "utf8")));
  return isIntact(parsed) && parsed.format === FORMAT && parsed.store === store ? parsed.evidence : undefined;
}

/** Replaces the evidence in a peer's folder. An error leaves the old one. */
export function writeEvidence(folder: string, store: string, evidence: Evidence): void {
  writeBesideStore(folder, EVIDENCE_FILE, checkedText({ format: FORMAT, store, evidence }));
}

/** Removes the evidence from a peer's folder. An error leaves it. */
export function removeEvidence(folder: string): void {
  unlessThrown(() => removeFile(join(folder, EVIDENCE_FILE)));
}
