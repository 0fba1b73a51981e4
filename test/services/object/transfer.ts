import { join } from "node:path";
import { Readable } from "node:stream";
import { jsonOf } from "../../../src/cli/objects/printable.ts";
import { exportLines } from "../../../src/services/object/data/export.ts";
import { importLines } from "../../../src/services/object/data/import.ts";
import { readObjects, type StoredObjects } from "../../../src/services/object/data/stored-objects.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { all } from "./fixtures/classes.ts";
import type { MemoryCluster } from "./memory-cluster.ts";

const { signal } = new AbortController();

/** The store of a cluster in memory, as `flotilla objects` reads one. */
export function storedIn({ store }: MemoryCluster): StoredObjects {
  return {
    peers: ["p1"],
    began: undefined,
    ask: async <Answer>(query: unknown) => (await store.read<Answer>(query, {})).answer,
    async *records(prefix) {
      yield [...store.state.entries({ prefix })];
    },
  };
}

/** The lines that `flotilla objects --export` writes. */
export function exportOf(directory: string): Promise<string[]> {
  return readObjects(directory, signal, async (stored) => (await all(exportLines(stored))).map(jsonOf));
}

/** Imports lines as `flotilla objects --import` does. @returns the new directory. */
export async function importOf(lines: readonly string[]): Promise<string> {
  const directory = join(temporaryFolder(), "imported");
  await importLines(Readable.from([Buffer.from(lines.join("\n"))]), directory, {
    peers: undefined,
    signal,
    onLine() {},
  });
  return directory;
}
