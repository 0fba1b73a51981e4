import { readFileSync } from "node:fs";
import { parse } from "yaml";
import { decodeText } from "../../base/bytes/decode-text.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { FLAGS } from "./flag-table.ts";
import { goBoolean, goInteger } from "./go-syntax.ts";

/** The sections of the file, and the prefixes of their flags. */
const SECTIONS = new Map([
  ["client-transport-security", ""],
  ["peer-transport-security", "peer-"],
  ["socket-options", "socket-"],
  // A field of etcd's Go struct. It is the only place where etcd's file can name a revocation list.
  ["clienttlsinfo", "clienttlsinfo."],
]);

/** The keys whose flags have other names, with the prefix of their section. */
const RENAMED = new Map([
  ["allowed-cn", "client-cert-allowed-cn"],
  ["allowed-hostname", "client-cert-allowed-hostname"],
  ["clienttlsinfo.crlfile", "client-crl-file"],
  ["clienttlsinfo.allowedcn", "client-cert-allowed-cn"],
  ["clienttlsinfo.allowedhostname", "client-cert-allowed-hostname"],
  ["peer-allowed-cn", "peer-cert-allowed-cn"],
  ["peer-allowed-hostname", "peer-cert-allowed-hostname"],
]);

/** The sections that decide which clients are admitted. */
const CLIENT_SECTIONS = ["client-transport-security", "clienttlsinfo"];

/** The flags of the first section. etcd ignores them outside it. */
const CLIENT_SECURITY = ["cert-file", "key-file", "client-cert-auth", "trusted-ca-file"];

/**
 * Reads etcd's configuration file: YAML or JSON, in UTF-8 or, with a byte order mark, UTF-16.
 * @returns the values in command-line form, by flag name. Empty values mean the default, and are omitted.
 * @throws UsageError if the file cannot be read or is not a valid configuration.
 */
export function readConfigFile(file: string): Map<string, string> {
  try {
    const flags = new Map<string, string>();
    // With this schema all scalars but null stay strings, so a name such as 007 or a large number is preserved.
    const yaml = decodeText(readFileSync(file));
    const root: unknown = parse(yaml, { schema: "failsafe", customTags: ["null"], merge: true, uniqueKeys: false });
    for (const [key, value] of settingsOf(root)) {
      const name = RENAMED.get(key) ?? key;
      const text = textOf(name, value);
      // An empty type of token is not the default: it turns tokens off.
      if (text !== "" || (name === "auth-token" && value === "")) flags.set(name, text);
    }
    return flags;
  } catch (error) {
    throw new UsageError(`--config-file: cannot use "${file}": ${(error as Error).message.trimEnd()}`);
  }
}

function settingsOf(root: unknown): [name: string, value: unknown][] {
  return entriesOf("the file", root).flatMap(([name, value]): [string, unknown][] => {
    // Ignoring it would start a server without the protection that the file asks for.
    if (CLIENT_SECURITY.includes(name)) throw new Error(`move "${name}" into the section client-transport-security`);
    if (name === "discovery-config" && entriesOf(name, value).length > 0) {
      throw new Error("remove the section discovery-config: this process is a cluster of its own, and joins no other");
    }
    const prefix = SECTIONS.get(name);
    if (prefix === undefined) {
      const misplaced = CLIENT_SECURITY.find((key) => Object.hasOwn(Object(value), key));
      if (misplaced === undefined) return [[name, value]];
      throw new Error(
        `"${name}" has "${misplaced}", but is neither client-transport-security nor peer-transport-security`,
      );
    }
    return entriesOf(name, value).map(([inner, innerValue]) => {
      if (CLIENT_SECTIONS.includes(name) && isUnknown(prefix + inner, innerValue)) {
        const known = [...CLIENT_SECURITY, "allowed-cn", "allowed-hostname"].join(", ");
        throw new Error(
          `"${inner}" in ${name} would be ignored: remove it, or use client-transport-security with ${known}`,
        );
      }
      return [prefix + inner, innerValue];
    });
  });
}

/** Whether a key asks for something, and has no flag. */
function isUnknown(key: string, value: unknown): boolean {
  const text = textOf(key, value);
  return !FLAGS.has(RENAMED.get(key) ?? key) && text !== "" && goBoolean(text) !== false;
}

/** etcd matches keys in any letter case. */
function entriesOf(what: string, mapping: unknown): [string, unknown][] {
  if (isNull(mapping)) return [];
  if (typeof mapping === "object" && !Array.isArray(mapping)) {
    return Object.entries(mapping as object).map(([key, value]) => [key.toLowerCase(), value]);
  }
  throw new Error(`${what} must consist of lines such as "name: value"`);
}

function textOf(name: string, value: unknown): string {
  if (isNull(value)) return "";
  if (Array.isArray(value)) return value.join(",");
  if (typeof value !== "string") return JSON.stringify(value);
  const placeholder = FLAGS.get(name)?.value;
  // etcd reads YAML 1.1, which has more words for true and false.
  if (placeholder === undefined) return value.replace(/^(?:y|yes|on)$/i, "true").replace(/^(?:n|no|off)$/i, "false");
  // In the file, a duration may also be a number of nanoseconds.
  const ns = placeholder === "<duration>" ? goInteger(value) : undefined;
  return ns === undefined ? value : `${ns}ns`;
}

function isNull(value: unknown): boolean {
  return value === null || (typeof value === "string" && /^(?:|~|null)$/i.test(value));
}
