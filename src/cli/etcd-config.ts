import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { UsageError } from "./usage.ts";

/** The sections of the file, and the prefixes of their flags. */
const SECTIONS = new Map([
  ["client-transport-security", ""],
  ["peer-transport-security", "peer-"],
]);

/** The flags of the first section. etcd ignores them outside it. */
const CLIENT_SECURITY = ["cert-file", "key-file", "client-cert-auth", "trusted-ca-file"];

/** In the file, a duration may also be a number of nanoseconds. */
const DURATION = /watch-progress-notify-interval$/;

/**
 * Reads etcd's configuration file: YAML or JSON, in UTF-8 or, with a byte order mark, UTF-16.
 * @returns the values in command-line form, by flag name. Empty values and zeros mean the default, and are omitted.
 * @throws UsageError if the file cannot be read or is not a valid configuration.
 */
export function readConfigFile(file: string): Map<string, string> {
  try {
    const flags = new Map<string, string>();
    // With this schema all scalars stay strings, so a name such as 007 or a large number is preserved.
    const root: unknown = parse(decodeText(readFileSync(file)), { schema: "failsafe", merge: true, uniqueKeys: false });
    for (const [name, value] of settingsOf(root)) {
      const text = textOf(name, value);
      if (text !== "") flags.set(name, text);
    }
    return flags;
  } catch (error) {
    throw new UsageError(`--config-file: cannot use "${file}": ${(error as Error).message.trimEnd()}`);
  }
}

function decodeText(bytes: Buffer): string {
  if (bytes[0] === 0xfe && bytes[1] === 0xff) bytes.swap16();
  return new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8", { fatal: true }).decode(bytes);
}

function settingsOf(root: unknown): [name: string, value: unknown][] {
  return entriesOf("the file", root).flatMap(([name, value]): [string, unknown][] => {
    // Ignoring it would start a server without the protection that the file asks for.
    if (CLIENT_SECURITY.includes(name)) throw new Error(`move "${name}" into the section client-transport-security`);
    const prefix = SECTIONS.get(name);
    if (prefix === undefined) return [[name, value]];
    return entriesOf(name, value).map(([inner, innerValue]) => [prefix + inner, innerValue]);
  });
}

function entriesOf(what: string, mapping: unknown): [string, unknown][] {
  if (isNull(mapping)) return [];
  if (typeof mapping === "object" && !Array.isArray(mapping)) return Object.entries(mapping as object);
  throw new Error(`${what} must consist of lines such as "name: value"`);
}

function textOf(name: string, value: unknown): string {
  if (isNull(value) || (value === "0" && name !== "name" && name !== "data-dir")) return "";
  if (Array.isArray(value)) return value.join(",");
  if (typeof value !== "string") return JSON.stringify(value);
  if (DURATION.test(name) && /^\d+$/.test(value)) return `${value}ns`;
  return value;
}

function isNull(value: unknown): boolean {
  return value === null || (typeof value === "string" && /^(?:|~|null)$/i.test(value));
}
