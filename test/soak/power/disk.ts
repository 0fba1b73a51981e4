import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Random } from "../../../src/base/random.ts";
import { type Fate, Pages } from "./pages.ts";
import type { DiskEvent } from "./recording.ts";

type Entry = File | Folder;
type File = Pages;

/** The names in a folder: as programs see them, and as they certainly are on the disk. */
class Folder {
  readonly entries = new Map<string, Entry>();
  readonly settled = new Map<string, Entry>();
}

/** An atomic change of the names in one folder. */
interface NameChange {
  readonly folder: Folder;
  readonly removed?: string | undefined;
  readonly added?: readonly [name: string, entry: Entry] | undefined;
}

/** The kind of a power loss: what of the unflushed changes reaches the disk. */
export interface Loss {
  /** What happens to unflushed content of files. */
  readonly content: Fate;
  /**
   * What happens to unflushed changes of names. `ordered`: all up to a random moment, as with a journaling file system.
   */
  readonly names: "lost" | "kept" | "ordered" | "mixed";
}

/**
 * A folder on a disk whose power may fail. It follows a recording, and can tell what a power loss may leave. Everything
 * that was flushed is there. Other changes may have reached the disk or not, in any order: single pages, and names
 * without their content.
 */
export class RecordedDisk {
  readonly #root: string;
  readonly #top: Folder;
  /** The files and folders by their inode numbers. */
  readonly #inodes = new Map<number, Entry>();
  /** The changes of names that may not be on the disk yet, in order. */
  #changes: NameChange[] = [];
  readonly #flushes = new Map<bigint, readonly NameChange[]>();

  /** @param root a folder whose present content is on the disk. */
  constructor(root: string) {
    this.#root = root;
    this.#top = this.#load(root) as Folder;
  }

  apply(event: DiskEvent): void {
    switch (event.kind) {
      case "create":
      case "mkdir": {
        const entry = event.kind === "create" ? new Pages() : new Folder();
        this.#inodes.set(event.inode, entry);
        this.#change({ folder: this.#parent(event.path), added: [basename(event.path), entry] });
        break;
      }
      case "remove":
        this.#change({ folder: this.#parent(event.path), removed: basename(event.path) });
        break;
      case "link":
      case "rename": {
        const folder = this.#parent(event.path);
        const entry = folder.entries.get(basename(event.path));
        if (entry === undefined || folder !== this.#parent(event.to)) throw new Error(`${event.to} is from elsewhere`);
        const removed = event.kind === "rename" ? basename(event.path) : undefined;
        this.#change({ folder, removed, added: [basename(event.to), entry] });
        break;
      }
      case "write":
        this.#file(event.inode).write(event.at, event.data);
        break;
      case "truncate":
        this.#file(event.inode).truncate(event.size);
        break;
      case "flush":
      case "flushed":
      case "failed":
        this.#flush(event);
        break;
      case "said":
        break;
      default:
        event satisfies never;
    }
  }

  /** Creates the folder `to` with the content that a power loss would leave now. */
  lose(to: string, { content, names }: Loss, random: Random): void {
    const entries = new Map<Folder, Map<string, Entry>>();
    const entriesOf = (folder: Folder) => {
      const found = entries.get(folder) ?? new Map(folder.settled);
      entries.set(folder, found);
      return found;
    };
    const until = names === "ordered" ? Math.floor(random() * (this.#changes.length + 1)) : Number.POSITIVE_INFINITY;
    for (const [at, change] of this.#changes.entries()) {
      if (names === "lost" || at >= until || (names === "mixed" && random() < 0.5)) continue;
      rename(entriesOf(change.folder), change);
    }
    const write = (folder: Folder, path: string) => {
      mkdirSync(path);
      for (const [name, entry] of entriesOf(folder)) {
        if (entry instanceof Folder) write(entry, join(path, name));
        else writeFileSync(join(path, name), entry.lose(content, random));
      }
    };
    write(this.#top, to);
  }

  /** The paths of files that differ from the recording. If there are any, the recorder has missed a change. */
  differences(): string[] {
    const found: string[] = [];
    const compare = (folder: Folder, path: string) => {
      const names = new Set([...readdirSync(path), ...folder.entries.keys()]);
      for (const name of names) {
        const entry = folder.entries.get(name);
        const file = join(path, name);
        if (entry === undefined) found.push(file);
        else if (entry instanceof Folder) compare(entry, file);
        else if (!isMapped(name) && statSync(file).isFile() && !entry.content().equals(readFileSync(file))) {
          found.push(file);
        }
      }
    };
    compare(this.#top, this.#root);
    return found;
  }

  #load(path: string): Entry {
    const status = statSync(path);
    const entry = status.isDirectory() ? new Folder() : new Pages(readFileSync(path));
    this.#inodes.set(status.ino, entry);
    if (entry instanceof Folder) {
      for (const name of readdirSync(path)) {
        const found = this.#load(join(path, name));
        entry.entries.set(name, found);
        entry.settled.set(name, found);
      }
    }
    return entry;
  }

  #change(change: NameChange): void {
    rename(change.folder.entries, change);
    this.#changes.push(change);
  }

  #flush({ kind, inode, id }: DiskEvent & { readonly kind: "flush" | "flushed" | "failed" }): void {
    const entry = this.#inodes.get(inode);
    if (entry === undefined) throw new Error(`file ${inode} was never made`);
    if (entry instanceof Pages) {
      if (kind === "flush") entry.beginFlush(id);
      else entry.endFlush(id, kind === "failed");
      return;
    }
    if (kind === "flush") {
      this.#flushes.set(
        id,
        this.#changes.filter(({ folder }) => folder === entry),
      );
      return;
    }
    const flushed = new Set(this.#flushes.get(id));
    this.#flushes.delete(id);
    if (kind === "failed") return;
    for (const change of flushed) if (this.#changes.includes(change)) rename(entry.settled, change);
    this.#changes = this.#changes.filter((change) => !flushed.has(change));
  }

  #parent(path: string): Folder {
    let folder = this.#top;
    for (const name of dirname(path).slice(this.#root.length).split("/")) {
      if (name === "") continue;
      const entry = folder.entries.get(name);
      if (!(entry instanceof Folder)) throw new Error(`${dirname(path)} is no folder`);
      folder = entry;
    }
    return folder;
  }

  #file(inode: number): File {
    const entry = this.#inodes.get(inode);
    if (!(entry instanceof Pages)) throw new Error(`file ${inode} was never made`);
    return entry;
  }
}

function rename(entries: Map<string, Entry>, { removed, added }: NameChange): void {
  if (removed !== undefined) entries.delete(removed);
  if (added !== undefined) entries.set(...added);
}

/** LMDB writes its lock file through memory, which is not recorded. Its content does not matter after a power loss. */
function isMapped(name: string): boolean {
  return name === "lock.mdb";
}
