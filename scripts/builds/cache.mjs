import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

// Each build has a folder named `<hash>-<pid of its maker>-<random>`, so overlapping runs never write to the same one.
// A run adds `run-<pid>` to a folder and then looks for `complete`. A removal deletes `complete` and then looks for
// runs. One of them thus sees the other, and no build is removed while it is in use.

/** The file that is written last. It holds the hash of the output. */
const COMPLETE = "complete";

/**
 * Finds or makes the build of the current inputs. Removes the builds of other inputs, and abandoned ones, unless a process
 * uses them.
 * @param hashInputs is called again after a build, which is repeated if its inputs have changed meanwhile.
 * @param hashOutput if given, a build is reused only while this hash of its folder stays the same.
 * @returns the build's folder, which stays at least until this process ends.
 */
export async function ensureBuild(cache, hashInputs, build, hashOutput = () => "") {
  const hash = hashInputs();
  // A file manager may have left files such as .DS_Store.
  const names = namesIn(cache).filter((name) => pidOf(name) > 0);
  const isAbandoned = (name) => !isRunning(pidOf(name)) && !namesIn(join(cache, name)).includes(COMPLETE);
  const current = names.filter((name) => name.startsWith(`${hash}-`) && !isAbandoned(name));
  for (const name of names) if (!current.includes(name)) retire(cache, name);
  const found = current.find((name) => claim(join(cache, name), hashOutput));
  if (found !== undefined) return join(cache, found);

  const folder = join(cache, `${hash}-${process.pid}-${randomUUID().slice(0, 8)}`);
  mkdirSync(folder, { recursive: true });
  await build(folder);
  if (hashInputs() !== hash) return ensureBuild(cache, hashInputs, build, hashOutput);
  writeFileSync(join(folder, COMPLETE), hashOutput(folder));
  return folder;
}

/** Marks a build as used by this process. @returns whether it is complete. */
function claim(folder, hashOutput) {
  return unlessMissing(() => {
    writeFileSync(join(folder, `run-${process.pid}`), "");
    return readFileSync(join(folder, COMPLETE), "utf8") === hashOutput(folder);
  });
}

/** Prevents new uses of a build, and removes it unless it is in use. */
function retire(cache, name) {
  const folder = join(cache, name);
  rmSync(join(folder, COMPLETE), { force: true });
  const users = [name, ...namesIn(folder).filter((file) => file.startsWith("run-"))];
  if (users.map(pidOf).some(isRunning)) return;
  try {
    rmSync(folder, { recursive: true, force: true });
  } catch {
    // The compiler of a killed run may still write here, and Windows keeps open files. The next run tries again.
  }
}

function pidOf(name) {
  return Number(name.split("-")[1]);
}

function isRunning(pid) {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // The process belongs to another user.
    return error.code === "EPERM";
  }
}

function namesIn(folder) {
  return unlessMissing(() => readdirSync(folder)) ?? [];
}

function unlessMissing(action) {
  try {
    return action();
  } catch (error) {
    if (error.code === "ENOENT") return undefined;
    throw error;
  }
}
