// Builds the package into `dist`: that of the repository, or that of the folder given as the argument.
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const dist = resolve(process.argv[2] ?? ROOT, "dist");

function node(...args) {
  const { status } = spawnSync(process.execPath, args, { cwd: ROOT, stdio: "inherit" });
  if (status !== 0) process.exit(status ?? 1);
}

rmSync(dist, { recursive: true, force: true });
node("node_modules/typescript/bin/tsc", "-p", "tsconfig.build.json", "--outDir", dist);
node("scripts/trim.mjs", dist);
node("scripts/bundle-modules.mjs", dist);
node("scripts/bundle-page.mjs", dist);
