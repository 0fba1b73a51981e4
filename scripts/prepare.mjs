// Builds the package before it is packed, whether for the registry or for a project that installs it from git.
import { isAbsolute, relative, sep } from "node:path";
import { updateDist } from "./builds/dist.mjs";
import { exitWith } from "./builds/steps.mjs";

/**
 * npm and Yarn also run `prepare` after every install in this repository, where no build is wanted. When another
 * project installs flotilla, INIT_CWD is that project's folder.
 */
function isOwnInstall() {
  const { npm_lifecycle_event: event, INIT_CWD: from } = process.env;
  if (event !== "prepare" || from === undefined) return false;
  // The path is absolute if it leads to another drive.
  const path = relative(process.cwd(), from);
  return !isAbsolute(path) && path.split(sep)[0] !== "..";
}

if (!isOwnInstall()) await updateDist().catch(exitWith);
