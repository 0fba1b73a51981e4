import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { inspect } from "node:util";
import * as v from "valibot";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { keepSynced, replaceSynced } from "../../storage/files/durable-files.ts";
import { codeOf } from "../../storage/files/system-calls.ts";
import { identityAdvice } from "./advice.ts";
import { writeBesideStore } from "./beside-store.ts";
import { checkedText, isIntact } from "./checked-json.ts";
import { FORMAT, findPeer, type Identity, identitySchema, textOf } from "./identity.ts";

/*
 * `cluster.json` has a checksum and a revision, which counts its writes, and each store's folder has a spare copy of it. A
 * file that is missing, damaged or older than a spare is read from the spare, and replaced by the next write. Earlier
 * versions write neither field and leave the spares alone, so a file without a checksum is always the latest.
 */
export const IDENTITY_FILE = "cluster.json";
export const SPARE_FILE = "cluster.spare";

/** The content of one file. */
interface Revision {
  readonly identity: Identity;
  /** Undefined in a file of an earlier version. */
  readonly revision: number | undefined;
}

/**
 * Reads the `cluster.json` of a directory, or its latest spare. Undefined if there is neither.
 * @throws RaftError `ERR_STORAGE_CORRUPT` if it is damaged and no spare can replace it, `ERR_STORAGE_LOST` if a later
 * version of flotilla wrote it in another format.
 */
export function findIdentity(path: string): Identity | undefined {
  const { own, spare } = readRevisions(path);
  if (spare !== undefined && isSuperseded(own, spare)) return spare.identity;
  if (own instanceof RaftError) throw own;
  return own?.identity;
}

/** Like {@link findIdentity}. @throws RaftError `ERR_STORAGE_LOST` if there is no `cluster.json`. */
export function readIdentity(path: string): Identity {
  const identity = findIdentity(path);
  if (identity === undefined) throw new RaftError("ERR_STORAGE_LOST", `${join(path, IDENTITY_FILE)} is missing`);
  return identity;
}

/** What is wrong with a `cluster.json` that {@link findIdentity} reads from a spare. Undefined if it does not. */
export function describeSpareUse(path: string): string | undefined {
  const { own, spare } = readRevisions(path);
  if (spare === undefined || !isSuperseded(own, spare)) return undefined;
  const what = own === undefined ? "missing" : own instanceof RaftError ? "damaged" : "an older version";
  return `${join(path, IDENTITY_FILE)} is ${what}; the next start restores it from the copy beside a store`;
}

/**
 * Replaces `cluster.json` atomically and durably, and then its spares. Files that have this content already are not
 * modified, since file watchers would restart the app. The caller has locked the directory.
 * @param confirm see {@link replaceSynced}.
 */
export function writeIdentity(path: string, identity: Identity, confirm?: () => void): void {
  const { own, spare } = readRevisions(path);
  const sound = own instanceof RaftError ? undefined : own;
  const latest = Math.max(sound?.revision ?? 0, spare?.revision ?? 0);
  const isSame = sound?.revision === latest && textOf(sound.identity) === textOf(identity);
  const text = checkedText({ ...v.parse(identitySchema, identity), revision: isSame ? latest : latest + 1 });
  if (isSame) keepSynced(join(path, IDENTITY_FILE));
  else replaceSynced(join(path, IDENTITY_FILE), text, confirm);
  for (const folder of Object.keys(identity.peers).map((peer) => join(path, peer))) {
    if (readSpareText(folder) !== text) writeBesideStore(folder, SPARE_FILE, text);
  }
}

function isSuperseded(own: Revision | RaftError | undefined, spare: Revision): boolean {
  if (own === undefined || own instanceof RaftError) return true;
  return own.revision !== undefined && own.revision < (spare.revision ?? 0);
}

/** The directory's own file, or its damage; and the latest spare that belongs to this directory. */
function readRevisions(path: string): { own: Revision | RaftError | undefined; spare: Revision | undefined } {
  const own = readOwn(join(path, IDENTITY_FILE));
  const spares = readSpares(path);
  const originOf = ({ identity }: Revision) => `${identity.cluster} ${identity.self ?? identity.cluster}`;
  // A store may have been put here from elsewhere. Without the file, it is not known which one.
  const origins = new Set((own === undefined || own instanceof RaftError ? spares : [own]).map(originOf));
  const usable = origins.size === 1 ? spares.filter((spare) => origins.has(originOf(spare))) : [];
  return { own, spare: usable.sort((one, other) => (one.revision ?? 0) - (other.revision ?? 0)).at(-1) };
}

function readOwn(file: string): Revision | RaftError | undefined {
  try {
    return parseRevision(file, readFileSync(file, "utf8"));
  } catch (error) {
    if (codeOf(error) === "ENOENT") return undefined;
    if (error instanceof RaftError && error.code === "ERR_STORAGE_CORRUPT") return error;
    throw error;
  }
}

function readSpares(path: string): Revision[] {
  return (existsSync(path) ? readdirSync(path) : []).flatMap((name) => {
    const text = readSpareText(join(path, name));
    // Most entries have no spare, and the error of parsing costs more than reading all the others.
    if (text === undefined) return [];
    try {
      const spare = parseRevision(name, text);
      return spare.revision !== undefined && findPeer(spare.identity, name) !== undefined ? [spare] : [];
    } catch {
      return [];
    }
  });
}

function readSpareText(folder: string): string | undefined {
  return unlessThrown(() => readFileSync(join(folder, SPARE_FILE), "utf8"));
}

function parseRevision(file: string, text: string): Revision {
  const damaged = (why: string, cause?: unknown) =>
    new RaftError("ERR_STORAGE_CORRUPT", `${file} ${why}. ${identityAdvice(dirname(file))}`, { cause });
  try {
    const content = JSON.parse(text) as { format?: unknown; checksum?: unknown; revision?: number };
    refuseNewerFormat(file, content);
    const identity = v.parse(identitySchema, content);
    if (isIntact(content)) return { identity, revision: content.revision };
    if ("checksum" in content || "revision" in content) throw damaged("fails its checksum");
    if (!isConsistent(identity)) throw damaged("contradicts itself");
    return { identity, revision: undefined };
  } catch (cause) {
    throw cause instanceof RaftError ? cause : damaged(`cannot be parsed: ${inspect(text.slice(0, 100))}`, cause);
  }
}

/** Whether the names and ids that occur twice in a file agree. This is the only check of one without a checksum. */
function isConsistent(identity: Identity): boolean {
  const { initial = [], retired = [], peers, directories = {}, self } = identity;
  const isRecorded = (peer: string) => Object.hasOwn(peers, peer) || retired.includes(peer);
  return initial.every(isRecorded) && (self === undefined || Object.hasOwn(directories, self));
}

function refuseNewerFormat(file: string, content: { format?: unknown }): void {
  const { format } = content;
  if (typeof format !== "number" || format <= FORMAT) return;
  // The checksum shows that this one digit is damaged.
  if (format < 10 && [1, FORMAT].some((known) => isIntact({ ...content, format: known }))) return;
  throw new RaftError(
    "ERR_STORAGE_LOST",
    `${file} is of format ${format}, written by a newer flotilla; this one reads up to ${FORMAT}`,
  );
}
