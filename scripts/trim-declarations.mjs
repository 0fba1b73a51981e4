// Removes the declarations that the types of no entry point refer to. Most of what the compiler emits is internal.
//
// It relies on the compiler's layout: a word in the first column begins a statement.
// Names are matched across all files, which keeps too much if two are equal, and never too little.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";

const STATEMENT_START = /(?<=\n)(?<!\*\/\n)(?=(?:\/\*\*(?:(?!\*\/).)*\*\/\n)*[a-z])/s;
const DECLARATION = /^(?:export )?(?:declare )?(?:abstract )?(?:function|class|const|let|interface|type) ([\w$]+)/;
const NAMED_IMPORT = /^(import (?:type )?\{)(.*)(\} from .*)/s;

/** Splits a file into its statements, each with its doc comment. `name` is undefined unless it declares something. */
function statementsOf(file) {
  const texts = readFileSync(file, "utf8").split(STATEMENT_START);
  return texts.map((text) => {
    const code = text.replace(/\/\*\*.*?\*\//gs, "").trim();
    return { text, code, name: DECLARATION.exec(code)?.[1] };
  });
}

const wordsOf = (code) => code.match(/[\w$]+/g) ?? [];

/** The statements of a file that the needed names require, with only the imports that those use. */
function keep(statements, needed, isEntry) {
  const isImport = ({ code }) => NAMED_IMPORT.test(code);
  const kept = statements.filter(({ name }) => isEntry || name === undefined || needed.has(name));
  const used = new Set(kept.filter((statement) => !isImport(statement)).flatMap(({ code }) => wordsOf(code)));
  return kept.flatMap((statement) => {
    if (!isImport(statement)) return statement;
    const [, head, list, tail] = NAMED_IMPORT.exec(statement.code);
    const names = list.split(",").filter((name) => used.has(wordsOf(name).at(-1)));
    const code = `${head}${names.join(",").trimEnd()} ${tail}`;
    return names.length === 0 ? [] : { code, text: `${code}\n` };
  });
}

/** The declaration files that some code imports. */
function importsOf(file, code) {
  const specifiers = code.matchAll(/\b(?:from |import |import\()["'](\.[^"']*)\.[jt]s["']/g);
  return [...specifiers].map(([, path]) => resolve(dirname(file), `${path}.d.ts`)).filter(existsSync);
}

/** @param entries the declaration files of the package's entry points. */
export function trimDeclarations(dist, entries) {
  const names = readdirSync(dist, { recursive: true }).filter((name) => name.endsWith(".d.ts"));
  const files = new Map(names.map((name) => [resolve(dist, name), statementsOf(resolve(dist, name))]));
  const needed = new Set();
  const reached = new Map(entries.filter((file) => files.has(file)).map((file) => [file, []]));
  for (let known = -1; known < needed.size; ) {
    known = needed.size;
    // The iteration includes what is added during it.
    for (const file of reached.keys()) {
      const kept = keep(files.get(file), needed, entries.includes(file));
      reached.set(file, kept);
      for (const { code } of kept) {
        if (code.startsWith("export *")) throw new Error(`${file}: list the names of "${code}"`);
        for (const word of wordsOf(code)) needed.add(word);
        for (const next of importsOf(file, code)) if (!reached.has(next)) reached.set(next, []);
      }
    }
  }
  for (const file of files.keys()) {
    const kept = reached.get(file)?.map(({ text }) => text);
    if (kept === undefined) rmSync(file);
    else writeFileSync(file, withTabs(kept.join("")));
  }
}

function withTabs(code) {
  return code.replace(/^(?: {4})+/gm, (spaces) => "\t".repeat(spaces.length / 4));
}
