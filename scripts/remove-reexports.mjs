import { readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";

/** What the benchmarks, the soak and the scripts in test/compatibility look for in `dist`, besides the entry points. */
const FOR_TOOLS = [
  "actors/app/backups",
  "actors/app/supervisor",
  "actors/supervision/members/replacer",
  "cluster/backup/rebuild",
  "cluster/kv/map/key-value",
  "services/hosts/host",
  "services/object/open",
  "services/object/store/layouts",
  "services/object/store/protocol",
  "tools/testing/simulator/run",
];

/**
 * Removes the files that only re-export a bundled module, unless other code names them: by an import, or by a string
 * with the module's whole path, as for `ownModule`.
 * @param {string[]} reexports the absolute paths of those files.
 */
export function removeReexports(dist, reexports) {
  const { exports } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
  const named = new Set([
    ...Object.values(exports).flatMap((entry) => (entry.default ? resolve(dist, relative("dist", entry.default)) : [])),
    ...FOR_TOOLS.map((module) => resolve(dist, `${module}.js`)),
  ]);
  const paths = readdirSync(dist, { recursive: true }).map((name) => resolve(dist, name));
  for (const file of paths.filter((path) => path.endsWith(".js"))) {
    for (const [, text] of readFileSync(file, "utf8").matchAll(/["'`]([\w./-]+)(?=["'`])/g)) {
      named.add(text.startsWith(".") ? resolve(dirname(file), text) : resolve(dist, `${text}.js`));
    }
  }
  for (const file of reexports) if (!named.has(file)) rmSync(file);
}
