import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { API, type Checker, type Symbol as Member, SignatureKind, SymbolFlags, type Type } from "typescript/sync";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** The deepest options are like `etcd.auth`. The limit ends the walk through recursive types. */
const MAX_DEPTH = 2;

/** An object of options, as the types of a public function declare it. */
export interface DeclaredOptions {
  /** Such as `Supervisor.start(options)`. */
  readonly parameter: string;
  /** Where the object is within the parameter, such as `["restart"]`. */
  readonly path: readonly string[];
  readonly names: readonly string[];
}

/**
 * Asks the compiler for the options of all functions, constructors and methods of all entry points. A parameter counts
 * if it is called `options` or has an optional property.
 */
export function declaredOptions(): DeclaredOptions[] {
  const api = new API({ cwd: ROOT });
  try {
    const [project] = api.createSnapshot({ openProjects: [`${ROOT}tsconfig.json`] }).getProjects();
    if (project === undefined) throw new Error("TypeScript has not opened the project");
    const { checker, program } = project;
    const walk = new Walk(checker);
    for (const path of entryPoints()) {
      const file = program.getSourceFile(path);
      const module = file && checker.getSymbolAtLocation(file);
      if (module === undefined) throw new Error(`${path} is no module`);
      for (const exported of checker.getExportsOfModule(module)) {
        const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
        if (symbol.flags & SymbolFlags.Value) walk.add(exported.name, checker.getTypeOfSymbol(symbol));
        if (symbol.flags & SymbolFlags.Type) walk.add(exported.name, checker.getDeclaredTypeOfSymbol(symbol));
      }
    }
    return [...walk.found.values()];
  } finally {
    api.close();
  }
}

function entryPoints(): string[] {
  const { exports } = JSON.parse(readFileSync(`${ROOT}package.json`, "utf8"));
  const built = Object.values<{ default?: string }>(exports).flatMap((entry) => entry.default ?? []);
  return built.map((path) => path.replace(/^\.\/dist\/(.*)\.js$/, `${ROOT}src/$1.ts`));
}

/** Collects the options of functions, constructors and methods. */
class Walk {
  readonly found = new Map<string, DeclaredOptions>();
  readonly #checker: Checker;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** A method counts for the class or interface that declares it. */
  add(name: string, type: Type | undefined): void {
    this.#addFunction(name, type);
    for (const member of this.#membersOf(type)) {
      this.#addFunction(`${member.getParent()?.name ?? name}.${member.name}`, this.#checker.getTypeOfSymbol(member));
    }
  }

  #addFunction(name: string, type: Type | undefined): void {
    const kinds = [SignatureKind.Call, SignatureKind.Construct];
    const signatures = kinds.flatMap((kind) => (type ? this.#checker.getSignaturesOfType(type, kind) : []));
    for (const parameter of signatures.flatMap((signature) => signature.getParameters())) {
      const members = this.#membersOf(this.#checker.getTypeOfSymbol(parameter));
      const isOptions = parameter.name === "options" || members.some(({ flags }) => flags & SymbolFlags.Optional);
      if (isOptions) this.#addObject(`${name}(${parameter.name})`, [], members);
    }
  }

  #addObject(parameter: string, path: readonly string[], members: readonly Member[]): void {
    if (members.length === 0 || path.length > MAX_DEPTH) return;
    const key = [parameter, ...path].join(".");
    const names = new Set([...(this.found.get(key)?.names ?? []), ...members.map(({ name }) => name)]);
    this.found.set(key, { parameter, path, names: [...names] });
    for (const member of members) {
      this.#addObject(parameter, [...path, member.name], this.#membersOf(this.#checker.getTypeOfSymbol(member)));
    }
  }

  /** The public members that this package declares, of all alternatives of a union. `valueOf` stands for `true`. */
  #membersOf(type: Type | undefined): Member[] {
    if (type === undefined) return [];
    if (type.isUnionType()) return type.getTypes().flatMap((one) => this.#membersOf(one));
    return this.#checker
      .getPropertiesOfType(type)
      .filter(({ name, declarations }) => /^[a-z]/i.test(name) && declarations.some(({ path }) => isOwn(path)))
      .filter(({ name }) => name !== "valueOf")
      .filter((member) => !member.getJsDocTags(this.#checker).some(({ name }) => name === "internal"));
  }
}

/** TypeScript lowercases paths on some file systems. */
function isOwn(path: string): boolean {
  return path.toLowerCase().startsWith(`${ROOT}src/`.toLowerCase());
}
