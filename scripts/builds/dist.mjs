// `dist` is a copy of the build, which is made in the cache. So overlapping and killed builds cannot mix their
// files, and `dist` is up to date exactly if it equals the cached build of the current source.
import { randomUUID } from "node:crypto";
import { chmod, cp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ensureBuild } from "./cache.mjs";
import { hashOf, ROOT, SOURCES } from "./inputs.mjs";
import { bundle, compile, trim } from "./steps.mjs";

const CACHE = join(ROOT, ".build/full");
const COPY_ATTEMPTS = 5;
const hashInputs = () => hashOf(ROOT, SOURCES);
const hashDist = (folder) => hashOf(folder, ["dist"]);

/** Makes `dist` in the folder `target` a complete build of the current source. Exits if the build fails. */
export async function updateDist(target = ROOT) {
  const folder = await ensureBuild(CACHE, hashInputs, build, hashDist).catch((error) => {
    // The message has the step's output, to which a stack trace adds nothing.
    console.error(error.message);
    process.exit(1);
  });
  for (let attempt = 1; ; attempt++) {
    try {
      return await copyDist(folder, target);
    } catch (error) {
      if (attempt === COPY_ATTEMPTS) throw error;
      // Another run may be copying too. A random delay lets one of them finish.
      await sleep(Math.random() * 1_000 * attempt);
    }
  }
}

async function copyDist(folder, target) {
  if (hashDist(target) === hashDist(folder)) return;
  const dist = join(target, "dist");
  // Copying takes seconds on a busy machine. Done in place, it would let overlapping runs remove each other's files.
  const copy = join(target, `.build/dist-${randomUUID()}`);
  try {
    await cp(join(folder, "dist"), copy, { recursive: true });
    if (hashDist(target) === hashDist(folder)) return;
    await rm(dist, { recursive: true, force: true });
    await rename(copy, dist);
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
  if (hashDist(target) !== hashDist(folder)) throw new Error(`Another process keeps changing ${dist}.`);
}

async function build(folder) {
  console.error("Building flotilla. The build is reused until a source changes.");
  const dist = join(folder, "dist");
  await compile("tsconfig.build.json", dist);
  await trim(dist);
  await bundle(dist);
  // Programs and links may start this file directly, and npm makes only the file in `bin` executable.
  await chmod(join(dist, "cli/main.js"), 0o755);
}
