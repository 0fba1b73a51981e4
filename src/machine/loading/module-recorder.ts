import Module from "node:module";
import { dirname, relative, resolve, sep } from "node:path";
import { digestOfFile, type KeptModule, type KeptModules, linkOf, nameOf, rootOf } from "./kept-modules.ts";
import { homeUrl, isFlotillaSpecifier } from "./module-graph.ts";

type Compile = (this: unknown, source: string, file: string, format?: string, ...rest: unknown[]) => unknown;

const commonJs = Module.prototype as unknown as { _compile: Compile };

/** A reused thread loads a module only for its first cluster. */
const recorded = new Map<string, KeptModules | string>();

/**
 * Records the modules that a state machine loads, up to the end of its constructor. flotilla's own are left out, as are the
 * packages that only flotilla or a loader uses.
 */
export class ModuleRecorder {
  readonly #href: string;
  #root = "";
  #entry: string | undefined;
  readonly #texts = new Map<string, Extract<KeptModule, { source: string }>>();
  /** The URL under which each file was loaded, and the files that were loaded as two modules. */
  readonly #urls = new Map<string, string>();
  readonly #doubled = new Set<string>();
  readonly #links = new Map<string, Map<string, string>>();
  /** The files that have resolved a specifier, and those that were the result. */
  readonly #parents = new Set<string>();
  readonly #resolved = new Set<string>();
  #stop: (() => void) | undefined;

  /** @param href the URL of the state machine's module. */
  constructor(href: string) {
    this.#href = href;
  }

  /** Call it right before the import, once all loaders are registered, so that it sees their output. */
  start(): void {
    const href = this.#href;
    // Bun has no hooks.
    if (recorded.has(href) || !href.startsWith("file:") || href.startsWith(homeUrl().href) || !Module.registerHooks)
      return;
    this.#root = rootOf(href);
    const stops = [this.#watchHooks(), this.#watchCommonJs()];
    this.#stop = () => {
      for (const stop of stops) stop();
    };
  }

  /** Ends the recording. @returns the modules, or why they cannot run again. */
  finish(): KeptModules | string {
    this.#stop?.();
    if (this.#entry !== undefined) recorded.set(this.#href, this.#reachedFrom(this.#entry));
    return recorded.get(this.#href) ?? "its module is no file, or this runtime cannot record modules";
  }

  #watchHooks(): () => void {
    const home = homeUrl().href;
    const hooks = Module.registerHooks({
      resolve: (specifier, context, next) => {
        const result = next(specifier, context);
        const [name, parent] = [nameOf(result.url, this.#root), nameOf(context.parentURL, this.#root)];
        if (name === undefined) return result;
        this.#resolved.add(name);
        if (specifier === this.#href) this.#entry ??= name;
        const isFlotillas = [result.url, context.parentURL].some((url) => url?.startsWith(home));
        if (parent === undefined || isFlotillas || isFlotillaSpecifier(specifier)) return result;
        this.#parents.add(parent);
        this.#links.getOrInsertComputed(dirname(parent), () => new Map()).set(linkOf(specifier, context), name);
        return result;
      },
      load: (url, context, next) => {
        const result = next(url, context);
        const { format, source } = result;
        const name = nameOf(url, this.#root);
        if (name === undefined || source == null || format === "addon" || format === "wasm") return result;
        const text = typeof source === "string" ? source : new TextDecoder().decode(source);
        if (this.#urls.getOrInsert(name, url) !== url) this.#doubled.add(name);
        this.#note(name, text, format ?? undefined);
        return result;
      },
    });
    return () => hooks.deregister();
  }

  /** No hook sees what tsx makes of CommonJS. */
  #watchCommonJs(): () => void {
    const compile = commonJs._compile;
    const note = (source: string, file: string, format: string | undefined) =>
      this.#note(relative(this.#root, file), source, format);
    const wrapper: Compile = function (source, file, ...rest) {
      note(source, file, rest[0]);
      return compile.call(this, source, file, ...rest);
    };
    commonJs._compile = wrapper;
    return () => {
      // A wrapper that the loaded module has installed belongs to the app.
      if (commonJs._compile === wrapper) commonJs._compile = compile;
    };
  }

  /** tsx compiles a file that is both imported and required to two modules. Node.js makes one of a single text. */
  #note(name: string, source: string, format: string | undefined): void {
    const before = this.#texts.get(name);
    const isSame = before?.source === source;
    if (before !== undefined && !isSame && isEsModule(before.format) !== isEsModule(format)) this.#doubled.add(name);
    this.#texts.set(name, { format: format ?? (isSame ? before.format : undefined), source });
  }

  /** The result is sorted, so that equal code gives equal text in whichever order its modules were loaded. */
  #reachedFrom(entry: string): KeptModules | string {
    // `createRequire` takes any path as the parent.
    const orphans = [...this.#parents].filter((name) => !this.#resolved.has(name) && !this.#isOfPackage(name));
    const folders = new Set([entry, ...orphans].map((name) => dirname(name)));
    const names = new Set([entry]);
    // The loop also visits the folders that it adds.
    for (const folder of folders) {
      for (const name of this.#links.get(folder)?.values() ?? []) {
        names.add(name);
        folders.add(dirname(name));
      }
    }
    const [doubled] = names.intersection(this.#doubled);
    if (doubled !== undefined) return `it has loaded ${doubled} as two modules, and only one can be kept`;
    const digestOf = (name: string) => digestOfFile(resolve(this.#root, name));
    const moduleOf = (name: string) => this.#texts.get(name) ?? { digest: digestOf(name) };
    const ofPackages = [...names].filter((name) => this.#isOfPackage(name));
    return {
      entry,
      files: sorted(Array.from(names, (name) => [name, moduleOf(name)])),
      links: sorted(Array.from(folders, (folder) => [folder, sorted([...(this.#links.get(folder) ?? [])])])),
      packages: sorted(ofPackages.map((name) => [name, digestOf(name)])),
    };
  }

  #isOfPackage(name: string): boolean {
    return resolve(this.#root, name).split(sep).includes("node_modules");
  }
}

function isEsModule(format: string | undefined): boolean {
  return format?.startsWith("module") === true;
}

function sorted<Value>(entries: (readonly [string, Value])[]): Record<string, Value> {
  return Object.fromEntries(entries.sort(([one], [other]) => (one < other ? -1 : 1)));
}
