import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { API, type Symbol as Export, type Project, SymbolFlags } from "typescript/unstable/sync";
import { Compatibility } from "./compatibility.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** Types whose values programs make, but which no exported function or class mentions. */
const TAKEN = ["DurableStateMachine", "StateMachine", "StateMachineClass", "StateRange", "WaitOptions"];

/**
 * Finds what breaks programs that were written for the types of a former version.
 * @param folder the package of that version. It must be below this package, so that its types find other packages. A
 * tsconfig.json is written there.
 */
export function findBreaks(folder: string): readonly string[] {
  const former = entriesOf(folder);
  const today = entriesOf(ROOT);
  const missing = [...former.keys()].filter((name) => !today.has(name));
  if (missing.length > 0) return missing.map((name) => `${name} cannot be imported`);

  const config = join(folder, "tsconfig.json");
  const files = [...former.values(), ...today.values()];
  writeFileSync(config, JSON.stringify({ extends: join(ROOT, "tsconfig.json"), include: [], files }));
  const api = new API({ cwd: folder });
  try {
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    if (project === undefined) throw new Error(`TypeScript does not open ${config}`);
    return compareEntries(former, today, project);
  } finally {
    api.close();
  }
}

/** The files with the types, by the names that programs import. For this package they are source files. */
function entriesOf(folder: string): Map<string, string> {
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const files = Object.entries<{ readonly types?: string }>(exports).flatMap(([name, { types }]) => {
    if (types === undefined) return [];
    const source = types.replace("dist", "src").replace(/\.d\.ts$/, ".ts");
    return [[name.replace(".", "flotilla"), join(folder, folder === ROOT ? source : types)] as const];
  });
  return new Map(files);
}

function compareEntries(
  former: ReadonlyMap<string, string>,
  today: ReadonlyMap<string, string>,
  project: Project,
): readonly string[] {
  const { checker } = project;
  const compatibility = new Compatibility(checker);
  const missing: string[] = [];
  const types: { readonly name: string; readonly before: Export; readonly now: Export }[] = [];
  for (const [entry, file] of former) {
    const exported = exportsOf(today.get(entry) ?? "", project);
    for (const [name, before] of exportsOf(file, project)) {
      const now = exported.get(name);
      const isValue = (before.flags & SymbolFlags.Value) !== 0;
      if (now === undefined || (isValue && (now.flags & SymbolFlags.Value) === 0)) {
        missing.push(`${name} cannot be imported from ${entry}`);
      } else if (isValue) {
        compatibility.compare(name, checker.getTypeOfSymbol(before), checker.getTypeOfSymbol(now), "given");
      } else types.push({ name, before, now });
    }
  }
  // Types that functions and classes mention were compared with these, in the right direction.
  for (const { name, before, now } of types.filter(({ name }) => !compatibility.hasMet(name))) {
    const [one, other] = [before, now].map((symbol) => checker.getDeclaredTypeOfSymbol(symbol));
    compatibility.compare(name, one, other, TAKEN.includes(name) ? "taken" : "given");
  }
  return [...missing, ...compatibility.breaks];
}

/** The exports of a module by name, wherever they were declared. */
function exportsOf(file: string, { program, checker }: Project): Map<string, Export> {
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`${file} is no module`);
  const originOf = (symbol: Export) => (symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
  return new Map(checker.getExportsOfModule(module).map((symbol) => [symbol.name, originOf(symbol)]));
}
