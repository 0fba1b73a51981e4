// Parsers for the values of flags and for arguments.
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { localPath } from "../base/options/local-path.ts";
import type { Parser } from "../tools/text/parsers.ts";

/** Collects the values of an option that may be repeated. */
export function repeated<Value>(parse: Parser<Value>): (text: string, earlier: Value[] | undefined) => Value[] {
  return (text, earlier = []) => [...earlier, parse(text)];
}

/** Converts a `file:` URL to its path. */
export const asPath = (text: string) => localPath("path", text);

/** The same for an argument that may be an archive, as a URL that names nothing is. */
export const asSource = (text: string) => (asPath(text) !== text && existsSync(asPath(text)) ? asPath(text) : text);

/** Expands a leading `~` to the home directory. */
export const withHome = (text: string) => text.replace(/^~(?=$|\/)/, () => homedir());

/** Whether a word is a flag, and so no value. "-" and negative numbers are values. */
export const isFlag = (word: string) => /^-[^\d.]/.test(word);

/** A number of peers, or a comma-separated list of their names. */
export function parsePeers(text: string): number | string[] {
  return /^\d+$/.test(text) ? Number(text) : text.split(",").map((name) => name.trim());
}
