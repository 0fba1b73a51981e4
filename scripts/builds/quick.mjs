// The build that `npm start` and the benchmarks run on. It has the package's code and bundles, but is neither
// type-checked nor trimmed, and has no declarations.
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { ensureBuild } from "./cache.mjs";
import { hashOf, ROOT, SOURCES } from "./inputs.mjs";
import { bundle, compile, exitWith } from "./steps.mjs";

/** What the code reads from the package, outside `dist`. */
const ASSETS = ["package.json", "bench/rivals"];

/** Builds the current source unless that has been done. Exits if it fails. @returns the folder that contains `dist`. */
export function quickBuild() {
  const hashInputs = () => hashOf(ROOT, [...SOURCES, ...ASSETS]);
  const hashOutput = (folder) => hashOf(folder, ["dist", ...ASSETS]);
  return ensureBuild(join(ROOT, ".build/quick"), hashInputs, build, hashOutput).catch(exitWith);
}

async function build(folder) {
  console.error("Building flotilla. The build is reused until a source changes.");
  const dist = join(folder, "dist");
  await compile("tsconfig.build.json", dist, "--noCheck", "--declaration", "false");
  await bundle(dist);
  for (const path of ASSETS) await cp(join(ROOT, path), join(folder, path), { recursive: true });
}
