// Generates docs/reference/api from the doc comments, one page per entry point of the package. Fails if an export has no
// doc comment or a link is broken. With --check it writes nothing, and also fails if the committed pages are stale.
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Application, Converter, ReflectionKind } from "typedoc";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const PAGES = join(ROOT, "docs/reference/api");
const { values: args } = parseArgs({ options: { check: { type: "boolean" } } });
const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

/** The source file of each entry point, and the name under which users import it. */
const entryPoints = Object.entries(manifest.exports)
  .filter(([, target]) => target.types !== undefined)
  .map(([subpath, target]) => ({
    name: subpath.replace(".", manifest.name),
    file: target.default.replace(/^\.\/dist\/(.*)\.js$/, "src/$1.ts"),
  }));

/** TypeDoc's own check would demand a comment on every method too. A re-export is checked where it is declared. */
function isDocumented(exported) {
  if (exported.kindOf(ReflectionKind.Reference)) return true;
  return [exported, ...(exported.signatures ?? [])].some(({ comment }) => comment?.hasVisibleComponent());
}

/** Writes the pages to `out`. @returns whether there were no warnings or errors. */
async function generate(out) {
  const app = await Application.bootstrapWithPlugins({
    options: fileURLToPath(new URL("typedoc.json", import.meta.url)),
    entryPoints: entryPoints.map(({ file }) => join(ROOT, file).replaceAll("\\", "/")),
    out,
  });
  // TypeDoc would name a module after its file: "etcd" for src/etcd/index.ts.
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (_, reflection) => {
    if (!reflection.kindOf(ReflectionKind.Module)) return;
    const files = [`src/${reflection.name}.ts`, `src/${reflection.name}/index.ts`];
    reflection.name = entryPoints.find(({ file }) => files.includes(file)).name;
  });
  const project = await app.convert();
  if (project === undefined) throw new Error("TypeDoc could not read the source");
  // TypeDoc's placeholder for a destructured parameter.
  for (const parameter of project.getReflectionsByKind(ReflectionKind.Parameter)) {
    if (parameter.name === "__namedParameters") parameter.name = "options";
  }
  app.validate(project);
  for (const exported of project.children.flatMap(({ children }) => children)) {
    if (!isDocumented(exported)) app.logger.warn(`${exported.getFullName()} has no doc comment`);
  }
  await app.generateOutputs(project);
  return !app.logger.hasErrors() && !app.logger.hasWarnings();
}

/** The pages that differ between two folders, or exist in only one. */
function differences(...folders) {
  const names = new Set(folders.flatMap((folder) => (existsSync(folder) ? readdirSync(folder) : [])));
  const read = (file) => (existsSync(file) ? readFileSync(file, "utf8").replaceAll("\r\n", "\n") : undefined);
  return [...names].filter((name) => new Set(folders.map((folder) => read(join(folder, name)))).size > 1);
}

const fresh = mkdtempSync(join(tmpdir(), "flotilla-api-"));
try {
  if (!(await generate(fresh))) process.exitCode = 1;
  if (!args.check) {
    rmSync(PAGES, { recursive: true, force: true });
    cpSync(fresh, PAGES, { recursive: true });
  }
  for (const name of differences(fresh, PAGES)) {
    console.error(`docs/reference/api/${name} is stale: run \`npm run docs\``);
    process.exitCode = 1;
  }
} finally {
  rmSync(fresh, { recursive: true });
}
