// The build that `npx flotilla` runs on in a clone. It is `dist`, since a user's module that imports "flotilla" gets that.
import { accessSync, constants, existsSync } from "node:fs";
import { join } from "node:path";
import { updateDist } from "./dist.mjs";
import { ROOT } from "./inputs.mjs";
import { isWithin } from "./is-within.mjs";
import { hasBuildTools } from "./steps.mjs";

if (!isDeployed()) await updateDist();

/** A built clone is left as it is if another project links to it, or if it is pruned or read-only. */
function isDeployed() {
  if (!existsSync(join(ROOT, "dist/cli/main.js"))) return false;
  return !isWithin(ROOT, process.cwd()) || !hasBuildTools() || !isWritable(ROOT);
}

function isWritable(folder) {
  try {
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
