import { execFile } from "node:child_process";
import { isError } from "../../../base/errors/thrown.ts";
import { resolvePackage } from "../../../home.ts";

/** How Node.js begins its report: the file and the line's number. The code and a mark follow, except at the file's end. */
const PLACE = /^((?:file:|\/|[A-Za-z]:\\).*:\d+)$(?:(?:\r?\n.*){1,8}?\r?\n[ \t]*\^+)?/m;
const TIMEOUT_MS = 5_000;

/** The place of a syntax error in a solution or in a file that it imports, as lines of text. Empty for any other error. */
export async function placeOfSyntaxError(thrown: unknown, href: string): Promise<string[]> {
  if (!isError(thrown) || thrown.name !== "SyntaxError") return [];
  const [place] = PLACE.exec(String(thrown.stack)) ?? PLACE.exec(await reportOfLinking(href)) ?? [];
  return place?.replace(/(\?|%3F)lab-run=\d+/, "").split(/\r?\n/) ?? [];
}

/**
 * For an ES module, Node.js shows the place only if the error is uncaught. So a child process links the solution. It
 * runs none of that code, because its first import exits.
 */
function reportOfLinking(href: string): Promise<string> {
  const program = ["data:text/javascript,process.exit()", href].map((url) => `import ${JSON.stringify(url)};`).join("");
  const args = ["--import", resolvePackage("tsx"), "--input-type=module", "--eval", program];
  return new Promise<string>((resolve) => {
    execFile(process.execPath, args, { timeout: TIMEOUT_MS }, (_error, _stdout, stderr) => resolve(stderr));
  }).catch(() => "");
}
