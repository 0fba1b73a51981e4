import { readdirSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { describe, expect, it } from "vitest";

const SRC = new URL("../../src/", import.meta.url);

/** The files of `raft`, and those of `base` that they import, directly or not, without comments. */
function readAlgorithm(): { readonly name: string; readonly code: string }[] {
  const names = new Set(readdirSync(new URL("raft/", SRC)).map((name) => `raft/${name}`));
  // The iteration also visits the names that it adds.
  return Array.from(names, (name) => {
    const code = readFileSync(new URL(name, SRC), "utf8").replace(/\/\*[\s\S]*?\*\/|^\s*\/\/.*$/gm, "");
    for (const [, path = ""] of code.matchAll(/(?:\bfrom|\bimport)\s*["'](\.[^"']+)["']/g)) {
      names.add(posix.join(name, "..", path));
    }
    return { name, code };
  });
}

const files = readAlgorithm();

/** All the ways by which a function could depend on anything but its arguments. */
const IMPURE = [
  "Date",
  "performance",
  "Math\\s*\\.\\s*random",
  "crypto",
  "setTimeout",
  "setInterval",
  "setImmediate",
  "queueMicrotask",
  "process",
  "globalThis",
  "require",
  "import\\s*\\(",
  "import\\s*\\.\\s*meta",
  "console",
  "Worker",
  "MessagePort",
  "MessageChannel",
  "SharedArrayBuffer",
  "Atomics",
  "fetch",
  "Promise",
  "async",
  "await",
  "eval",
  "Intl",
  "toLocale\\w*",
  "localeCompare",
];

/** The paths of the modules of `raft` and `base`. */
const OWN = /^(raft|base)\//;

/** What the files that check the constructor's options may import besides. No rule of the algorithm uses a package. */
const FOR_OPTIONS: Record<string, string> = {
  "raft/options.ts": "valibot",
  "base/options/option-names.ts": "valibot",
  "base/options/option-types.ts": "valibot",
  "base/options/parse-strictly.ts": "valibot",
  "base/options/misspelling.ts": "fastest-levenshtein",
  "base/options/invalid-option.ts": "node:util",
};

describe("the algorithm is a function of its inputs", () => {
  it("has the files this test is about", () => {
    expect(files.map((file) => file.name)).toEqual(expect.arrayContaining(["raft/raft.ts", "base/errors/errors.ts"]));
  });

  it.each(files)("$name imports only from its own folder and from base", ({ name, code }) => {
    const specifiers = [...code.matchAll(/(?:\bfrom|\bimport)\s*["']([^"']+)["']/g)].map((match) => match[1]);
    const foreign = specifiers.filter(
      (specifier) => !OWN.test(specifier?.startsWith(".") ? posix.join(name, "..", specifier) : ""),
    );
    expect(foreign).toEqual(name in FOR_OPTIONS ? [FOR_OPTIONS[name]] : []);
    expect(code.match(/\bfrom\s*["']/g)?.length ?? 0).toBe(specifiers.length);
  });

  it.each(files)("$name names no clock, timer, source of randomness or process", ({ code }) => {
    const named = new RegExp(`(?<![.\\w#"])(?:${IMPURE.join("|")})(?![\\w"])`, "g");
    const withoutTexts = code.replace(/`[^`]*`|"[^"\n]*"/g, '""');
    expect(withoutTexts.match(named) ?? []).toEqual([]);
  });
});
