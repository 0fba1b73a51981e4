import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import type { Entry } from "../../../../src/services/etcd/snapshot/bolt-format.ts";
import { BoltWriter } from "../../../../src/services/etcd/snapshot/bolt-writer.ts";
import { revisionKey } from "../../../../src/services/etcd/snapshot/etcd-layout.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";

/** Writes a database of bbolt. @param buckets in the order of their names. @returns its path. */
export async function boltFile(buckets: Readonly<Record<string, Iterable<Entry>>>): Promise<string> {
  const path = join(temporaryFolder(), "db");
  const file = await open(path, "w");
  const writer = new BoltWriter(file);
  for (const [name, entries] of Object.entries(buckets)) await writer.bucket(name, entries);
  await writer.end();
  await file.close();
  return path;
}

/** The bytes of a database, followed by their hash. */
export function withHash(path: string): Buffer {
  const bytes = readFileSync(path);
  return Buffer.concat([bytes, createHash("sha256").update(bytes).digest()]);
}

/** The key of a revision's first change. */
export function keyAt(revision: number, isDeletion = false): Buffer {
  return revisionKey({ revision, change: 0, isDeletion });
}

/** The entry of a put. */
export function putAt(revision: number, key: string, value: string, version = 1): Entry {
  const revisions = { create_revision: revision - version + 1, mod_revision: revision };
  return [keyAt(revision), encode("KeyValue", { key, value: Buffer.from(value), version, ...revisions })];
}

/** A database with so many keys of 1 KB. */
export function manyKeys(count: number): Promise<string> {
  return boltFile({
    key: Array.from({ length: count }, (_, at) => putAt(at + 2, `k${at}`, "x".repeat(1_000))),
    meta: [],
  });
}
