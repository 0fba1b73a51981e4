// The content of the stored directories. Both the program that writes them and the tests that read them use this file.
// So the content never changes. A later version may only add keys of another kind.

/** The description of a stored directory, in a JSON file beside it. */
export interface Stored extends Written {
  readonly machine: "memory" | "durable" | "own";
  readonly durability: "disk" | "process";
  /** Whether its process was killed while it wrote. Otherwise the cluster was stopped. */
  readonly isKilled: boolean;
}

/** The outcomes of the commands. */
export interface Written {
  /**
   * How many writes of each key were acknowledged and proposed. Writes between these numbers may be missing, but only
   * the last ones.
   */
  readonly writes: Readonly<Record<string, readonly [acknowledged: number, proposed: number]>>;
  /** Keys that were written, and then deleted. */
  readonly deleted: readonly string[];
}

/** A key to which numbers are appended, so that a command that was applied twice shows. */
export const COUNTED = "counted";

/** The length of long values. Stores put values of 16 KiB and more into value files. */
const LONG = 20_000;

/** The value of a key after `version` writes. The part of the key before the slash tells the kind of the value. */
export function valueAt(key: string, version: number): unknown {
  if (key === COUNTED) return Array.from({ length: version }, (_, at) => `${at + 1} `).join("");
  const text = `${key}, version ${version}; `;
  switch (key.split("/")[0]) {
    case "long":
      return text.repeat(Math.ceil(LONG / text.length));
    case "bytes":
      return new TextEncoder().encode(text);
    case "bigint":
      return 2n ** 60n + BigInt(version);
    case "date":
      return new Date(Date.UTC(2026, 0, version));
    case "object":
      return { text, list: [version, -1.5, true, null], "€": { "𝄞": [] } };
    default:
      return text;
  }
}

/** The command that writes a key for the `version`th time. */
export function write(key: string, version: number): unknown {
  if (key === COUNTED) return { op: "append", key, value: `${version} ` };
  return { op: "put", key, value: valueAt(key, version) };
}
