import { readdirSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { RaftError } from "../errors/errors.ts";
import { processWarning } from "../errors/process-warning.ts";
import { unlessThrown } from "../errors/thrown.ts";
import { warnOnce } from "../errors/warn-once.ts";
import { invalidOption } from "./invalid-option.ts";

/** A URL has no relative form: `file:data` would be `/data`. */
const FILE_URL = /^file:[/\\]/i;
const warn = warnOnce(processWarning);

/** Whether the value is a URL. `instanceof` is not enough, since test environments such as jsdom define their own. */
export function isUrl(input: unknown): input is URL {
  return typeof input === "object" && input !== null && "href" in input && typeof input.href === "string";
}

/** The path that a `file:` URL names. Undefined for any other text. */
export function pathOfUrl(text: string): string | undefined {
  return FILE_URL.test(text) ? unlessThrown(() => fileURLToPath(text)) : undefined;
}

/**
 * Converts a `file:` URL, as an object or as text, to a path, and returns a path as it is. Earlier versions took such
 * text for a relative path, so data in a folder named `file:` takes precedence, with a warning.
 * @throws RaftError `ERR_INVALID_OPTION` for anything else.
 */
export function localPath(name: string, input: unknown): string {
  if (typeof input === "string" && !/^file:/i.test(input)) return input;
  const text = isUrl(input) ? input.href : input;
  const path = typeof text === "string" ? pathOfUrl(text) : undefined;
  if (path !== undefined && holdsData(String(text)) && holdsData(path)) {
    // Earlier versions refused a URL object, so only text can mean the relative path.
    const [used, other] = text === input ? [resolve(String(text)), path] : [path, resolve(String(text))];
    const problem = `${name}: ${text} is taken as the path ${used}, but ${other} has data too`;
    warn(new RaftError("ERR_INVALID_OPTION", `${problem}. Check both, and pass the path of the right one`));
    return used;
  }
  if (typeof text === "string" && (holdsData(text) || (text === input && !FILE_URL.test(text)))) {
    const advice = FILE_URL.test(text) ? "Move its data to where the URL points" : "A URL begins with file:///";
    warn(new RaftError("ERR_INVALID_OPTION", `${name}: ${text} is taken as the path ${resolve(text)}. ${advice}`));
    return resolve(text);
  }
  // A URL of another scheme may contain a password.
  const quoted = isUrl(input) ? input.href.replace(/\/\/.*@/, "//") : input;
  if (path === undefined) throw invalidOption(name, "a path, or a URL such as file:///absolute/path", quoted);
  return path;
}

function holdsData(path: string): boolean {
  return unlessThrown(() => statSync(path).isFile() || readdirSync(path).length > 0) ?? false;
}
