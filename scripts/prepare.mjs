// Builds the package before it is packed, whether for the registry or for a project that installs it from git.
import { updateDist } from "./builds/dist.mjs";
import { isWithin } from "./builds/is-within.mjs";

/**
 * npm and Yarn also run `prepare` after every install in this repository, where no build is wanted. When another
 * project installs flotilla, INIT_CWD is that project's folder.
 */
function isOwnInstall() {
  const { npm_lifecycle_event: event, INIT_CWD: from } = process.env;
  return event === "prepare" && from !== undefined && isWithin(process.cwd(), from);
}

if (!isOwnInstall()) await updateDist();
