// A module that is in a bundle leaves a file that imports its names from there, and exports them again. Listing each name
// once makes the package smaller.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Matches only a file that has nothing else, and renames nothing. */
const FACADE = /^import (\{[\w$, ]*\}) from ("[^"]*\.bundled\.js");\n+export \1;\n$/;

const [dist = "dist"] = process.argv.slice(2);
for (const name of readdirSync(dist, { recursive: true }).filter((name) => name.endsWith(".js"))) {
  const [, names, bundle] = FACADE.exec(readFileSync(join(dist, name), "utf8")) ?? [];
  if (names !== undefined && !names.includes(" as "))
    writeFileSync(join(dist, name), `export ${names} from ${bundle};\n`);
}
