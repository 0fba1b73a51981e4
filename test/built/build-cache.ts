import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

// Each build has a folder named `<hash>-<pid of its maker>-<random>`, so overlapping runs never write to the same one.
// A run adds `run-<pid>` to a folder and then looks for `complete`. A removal deletes `complete` and then looks for
// runs. One of them thus sees the other, and no build is removed while it is in use.

const COMPLETE = "complete";

interface Reservation {
  /** The build's folder, which stays at least until this process ends. */
  readonly folder: string;
  /** Makes the build. Absent if the folder already has it. */
  readonly make?: () => Promise<void>;
}

/**
 * Finds the build of the current inputs or a new folder for it, and removes the builds of other inputs that no process uses.
 * @param hashInputs is called again after a build, which is reused only if its inputs did not change meanwhile.
 */
export function reserveBuild(
  cache: string,
  hashInputs: () => string,
  build: (folder: string) => Promise<void>,
): Reservation {
  const hash = hashInputs();
  const names = namesIn(cache);
  const isCurrent = (name: string) => name.startsWith(`${hash}-`);
  for (const name of names) if (!isCurrent(name)) retire(cache, name);
  const found = names.find((name) => isCurrent(name) && claim(join(cache, name)));
  if (found !== undefined) return { folder: join(cache, found) };

  const folder = join(cache, `${hash}-${process.pid}-${randomUUID().slice(0, 8)}`);
  mkdirSync(folder, { recursive: true });
  const make = async () => {
    await build(folder);
    if (hashInputs() === hash) writeFileSync(join(folder, COMPLETE), "");
  };
  return { folder, make };
}

/** Marks a build as used by this process. @returns whether it is complete. */
function claim(folder: string): boolean {
  unlessMissing(() => writeFileSync(join(folder, `run-${process.pid}`), ""));
  return existsSync(join(folder, COMPLETE));
}

/** Prevents new uses of a build, and removes it unless it is in use. */
function retire(cache: string, name: string): void {
  const folder = join(cache, name);
  rmSync(join(folder, COMPLETE), { force: true });
  const users = [name, ...namesIn(folder).filter((file) => file.startsWith("run-"))];
  if (users.some((user) => isRunning(Number(user.split("-")[1])))) return;
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

function namesIn(folder: string): string[] {
  return unlessMissing(() => readdirSync(folder)) ?? [];
}

function unlessMissing<Result>(action: () => Result): Result | undefined {
  try {
    return action();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
