import * as fs from "node:fs";
import { join } from "node:path";
import { isSocketName } from "../../../src/actors/attach/files.ts";
import { readIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { codeOf } from "../../../src/storage/files/system-calls.ts";

/** The three names in each directory that belong to no peer. */
const OWN_FILES = /^(cluster\.json|lock|\.lock-door-\w+)$/;

/** The directories of a cluster, and what may happen to them. */
export class Disks {
  readonly paths: readonly string[];

  constructor(root: string) {
    this.paths = ["a", "b", "c"].map((name) => join(root, name));
    for (const path of this.paths) fs.mkdirSync(path);
  }

  deleteFolder(peer: string): void {
    for (const path of this.paths) fs.rmSync(join(path, peer), { recursive: true, force: true, maxRetries: 5 });
  }

  /** Flips a bit in each copy of the needle in a peer's files, unless they are removed meanwhile. */
  flipBits(peer: string, needle: string): void {
    try {
      for (const folder of this.paths.map((path) => join(path, peer)).filter(fs.existsSync)) {
        for (const name of fs.readdirSync(folder)) flipBitsIn(join(folder, name), needle);
      }
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
    }
  }

  /** Leaves an empty mount point. @returns a function that mounts the disk again, and throws if that was written to. */
  unmount(path: string): () => void {
    fs.renameSync(path, `${path}.away`);
    fs.mkdirSync(path);
    return () => fs.renameSync(`${path}.away`, path);
  }

  /** Deletes the folders that repairs have kept, as an operator would. @returns their number. */
  deleteKept(): number {
    const kept = this.#entries().filter(({ name }) => name.endsWith("@removed"));
    for (const { path, name } of kept) fs.rmSync(join(path, name), { recursive: true, force: true });
    return kept.length;
  }

  /** The files, and the records in `cluster.json`, that are missing or should be gone. Kept folders do not count. */
  discrepancies(members: readonly string[]): string[] {
    const names = this.#entries().map(({ name }) => name);
    const isExpected = (name: string) =>
      members.includes(name) || isSocketName(name) || OWN_FILES.test(name) || name.endsWith("@removed");
    const isRecorded = (path: string) => `${Object.keys(readIdentity(path).peers).sort()}` === `${members.toSorted()}`;
    return [
      ...names.filter((name) => !isExpected(name)).map((name) => `${name} is left over`),
      ...(names.filter((name) => OWN_FILES.test(name)).length > 3 * this.paths.length ? ["a lock is left over"] : []),
      ...(names.filter(isSocketName).length > this.paths.length ? ["a socket is left over"] : []),
      ...members.filter((id) => !names.includes(id)).map((id) => `${id} has no folder`),
      ...this.paths.filter((path) => !isRecorded(path)).map((path) => `${path} records other peers`),
    ];
  }

  #entries(): { path: string; name: string }[] {
    return this.paths.flatMap((path) => fs.readdirSync(path).map((name) => ({ path, name })));
  }
}

function flipBitsIn(file: string, needle: string): void {
  const descriptor = fs.openSync(file, "r+");
  const bytes = fs.readFileSync(descriptor);
  for (let at = bytes.indexOf(needle); at >= 0; at = bytes.indexOf(needle, at + needle.length)) {
    fs.writeSync(descriptor, Uint8Array.of((bytes[at] as number) ^ 1), 0, 1, at);
  }
  fs.closeSync(descriptor);
}
