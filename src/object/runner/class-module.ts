import { existsSync } from "node:fs";
import { RaftError } from "../../base/errors.ts";
import { importDefaultClass } from "../../machine/load.ts";
import { readClass } from "../object-class.ts";
import { Classes } from "../values/classes.ts";
import type { Description } from "./runner.ts";
import type { SentDescription } from "./thread-protocol.ts";

const JAVASCRIPT = /\.([cm]?)js$/;

/** The URL of a module, or that of its TypeScript source if only that exists, as with `import "./shop.js"` under tsx. */
export function withSource(href: string): string {
  if (!href.startsWith("file:") || existsSync(new URL(href))) return href;
  const source = href.replace(JAVASCRIPT, ".$1ts");
  return [source, `${source}x`].find((candidate) => existsSync(new URL(candidate))) ?? href;
}

/**
 * Completes the description that the class's thread sent. Arguments and results may be instances of the classes that it
 * lists, so if there are any, the app's thread imports the module too.
 * @throws RaftError `ERR_MACHINE_MODULE`
 */
export async function describeModule(href: string, { hasClasses, ...sent }: SentDescription): Promise<Description> {
  if (!hasClasses) return { ...sent, classes: new Classes() };
  try {
    return { ...sent, classes: readClass(await importDefaultClass(href, [])).classes };
  } catch (cause) {
    const message = `the class lists \`classes\`, so the app's thread needs its module too: ${(cause as Error).message}`;
    throw new RaftError("ERR_MACHINE_MODULE", message, { cause });
  }
}
