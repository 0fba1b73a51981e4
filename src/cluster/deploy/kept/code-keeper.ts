import { readdirSync } from "node:fs";
import { join } from "node:path";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { removeFile } from "../../../base/system/busy-files.ts";
import type { KeptModules } from "../../../machine/loading/kept-modules.ts";
import type { Declaration } from "../../../machine/release/versions.ts";
import { syncFile, syncFolder } from "../../../storage/files/sync.ts";
import { replayedFrom, type StoredVersions } from "../version-check.ts";
import { distrustOfFolder, readCodeFile, writeCodeFile } from "./code-file.ts";
import { withoutTexts } from "./kept-options.ts";
import { type FoundCode, fileOfCode, type KeptRelease, PREFIX } from "./kept-release.ts";

/*
 * A peer's folder has a file for the code that runs, and one for each other code whose commands the peer has yet to apply.
 * Backups and archives have none.
 *
 * Invariant: a peer has flushed the file of its code before it takes part in a term, or has no file of that name. So a
 * command is accepted only by a majority that has tried to keep its code.
 */

/** Keeps the code of one peer. No method throws, since a start never fails because its code cannot be kept. */
export class CodeKeeper {
  readonly #folder: string;
  readonly #isCurrent: boolean;
  readonly #name: string;
  readonly #running: KeptRelease;
  /** The last command of each other code that is still needed, by the name of its file. */
  readonly #needed = new Map<string, number>();
  #isWritten = false;

  /**
   * @param isCurrent see `MachineNames.keepsCode`. If false, the files in the folder count for nothing.
   * @param modules those of the running machine, or why they cannot be kept.
   */
  constructor(
    folder: string,
    isCurrent: boolean,
    machine: Declaration,
    modules: KeptModules | string,
    options: unknown,
  ) {
    this.#folder = folder;
    this.#isCurrent = isCurrent;
    this.#name = fileOfCode(machine);
    this.#running = typeof modules === "string" ? { why: modules } : { modules, options: withoutTexts(options) };
  }

  /**
   * The other code in the folder, by the name of its file. It changes nothing. The running code's own name is among them if
   * what the hash misses has changed, such as a package.
   */
  findOthers(): ReadonlyMap<string, FoundCode> {
    const found = new Map<string, FoundCode>();
    if (!this.#isCurrent) return found;
    unlessThrown(() => {
      for (const name of this.#names()) {
        const { text, distrust } = readCodeFile(join(this.#folder, name));
        if (name === this.#name && text === JSON.stringify(this.#running)) {
          this.#isWritten = distrust === undefined;
          continue;
        }
        const why = distrust ?? distrustOfFolder(this.#folder);
        const release = unlessThrown(() => JSON.parse(text ?? "") as KeptRelease);
        const compare = name === this.#name ? changedPackages : changedFiles;
        const changed = unlessThrown(() => release && compare(release, this.#running)) ?? [];
        found.set(name, { release: why === undefined && release ? release : { why: why ?? "it is damaged" }, changed });
      }
    });
    return found;
  }

  /** Makes the running code durable, and deletes the code of which the store has no commands to apply. */
  keep({ state, runs }: Pick<StoredVersions, "state" | "runs">): void {
    const replayed = this.#isCurrent ? replayedFrom({ name: "", state, runs }, [], 0) : [];
    for (const commands of replayed) this.#needed.set(fileOfCode(commands), commands.lastCommand);
    this.#needed.delete(this.#name);
    this.#deleteUnneeded();
    unlessThrown(() => {
      const path = join(this.#folder, this.#name);
      // The file's writer may have died before its flush.
      if (this.#isWritten) syncFile(path);
      else writeCodeFile(path, JSON.stringify(this.#running));
      syncFolder(this.#folder);
    });
  }

  /** Whether a durable snapshot of the entry at `index` lets {@link release} delete a file. */
  isReleasedBy(index: number): boolean {
    return this.#needed.values().some((lastCommand) => lastCommand <= index);
  }

  /** Deletes the code whose commands are all in a durable snapshot of the entry at `index`. */
  release(index: number): void {
    for (const [name, lastCommand] of this.#needed) if (lastCommand <= index) this.#needed.delete(name);
    this.#deleteUnneeded();
  }

  #deleteUnneeded(): void {
    const unneeded = this.#names().filter((name) => name !== this.#name && !this.#needed.has(name));
    for (const name of unneeded) unlessThrown(() => removeFile(join(this.#folder, name)));
  }

  #names(): string[] {
    return unlessThrown(() => readdirSync(this.#folder).filter((name) => name.startsWith(PREFIX))) ?? [];
  }
}

/** The names are those of the running code, since the other may not be trusted. */
function changedFiles(before: KeptRelease, now: KeptRelease): string[] {
  if (!("modules" in before && "modules" in now)) return [];
  const entries = Object.entries(now.modules.files);
  return entries
    .filter(([name, file]) => JSON.stringify(file) !== JSON.stringify(before.modules.files[name]))
    .map(([name]) => name);
}

/**
 * Like {@link changedFiles} for code with the same hash, whose other files are known to be equal. A start is refused for the
 * result, so it compares only bytes: a file's name and a loader's output also change when the same code moves.
 */
function changedPackages(before: KeptRelease, now: KeptRelease): string[] {
  if (!("modules" in before && "modules" in now)) return [];
  const known = new Set(Object.values(before.modules.packages));
  const entries = Object.entries(now.modules.packages);
  return entries.filter(([, digest]) => digest !== undefined && !known.has(digest)).map(([name]) => name);
}
