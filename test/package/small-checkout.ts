import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ROOT } from "../../scripts/builds/inputs.mjs";

/** Copies `src`, and logs that it has run. Then it evaluates the variable AFTER_COMPILING, which can inject a fault. */
const compiler = (log: string) => `
const fs = require("node:fs");
fs.cpSync("src", process.argv[process.argv.indexOf("--outDir") + 1], { recursive: true });
fs.appendFileSync(${JSON.stringify(log)}, "x");
eval(process.env.AFTER_COMPILING);
`;

/**
 * Writes a checkout with this package's scripts, an empty source, and steps that take no time. Its only dependencies are
 * the folders `typescript` and `rolldown`, so npm needs no network.
 */
export function smallCheckout(root: string) {
  const log = `${root}.log`;
  const write = (path: string, text = "") => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  const filter = (path: string) => path !== join(ROOT, "scripts/api");
  for (const path of ["scripts", "bench/helpers", "bench/rivals", ".gitignore"]) {
    cpSync(join(ROOT, path), join(root, path), { recursive: true, filter });
  }
  for (const step of ["trim", "bundle-modules", "bundle-page"]) write(`scripts/${step}.mjs`);
  const { name, version, type, files, exports, scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const devDependencies = { typescript: "file:typescript", rolldown: "file:rolldown" };
  write("package.json", JSON.stringify({ name, version, type, files, exports, scripts, devDependencies }));
  write("typescript/package.json", '{ "name": "typescript", "version": "1.0.0" }');
  write("typescript/bin/tsc", compiler(log));
  write("rolldown/package.json", '{ "name": "rolldown", "version": "1.0.0" }');
  write("src/index.js");
  write("src/cli/main.js");
  return {
    write,
    /** How often it was built since the last call, clones included. */
    builds(): number {
      const count = existsSync(log) ? readFileSync(log).length : 0;
      rmSync(log, { force: true });
      return count;
    },
  };
}
