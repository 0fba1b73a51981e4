import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { types } from "node:util";
import { withSource } from "../loading/typescript.ts";

/** The errors for a URL that names no file. A loader may still resolve it, as tsx does for a folder. */
const NO_FILE: readonly unknown[] = ["ENOENT", "ENOTDIR", "EISDIR"];

/** A thread evaluates a module once, so a later edit of the file does not change the code that it runs. */
const sources = new Map<string, string>();
const codes = new WeakMap<object, string>();

/**
 * Identifies the code of a state machine as `<source>-<options>-<imports>`, hashes of 12 hexadecimal digits. The last is
 * missing if there are no imports. It does not depend on paths or line endings, nor on the order of the imports or of
 * the options' properties.
 * @param source the text that defines the class; see {@link sourceOfModule} and {@link sourceOfClass}.
 * @param imports see `importsOf`.
 */
export function hashOfCode(source: string, options: unknown, imports: readonly string[] = []): string {
  const code = `${hashOfText(source)}-${hashOfOptions(options)}`;
  return imports.length === 0 ? code : `${code}-${hashOf(imports.toSorted().join())}`;
}

/**
 * Whether a stored {@link hashOfCode} stands for the running code. One without the part for the imports stands for any
 * imports, since flotilla 0.3.0 did not record them. Two hashes of running code are compared with `===`.
 */
export function isHashOf(stored: string | undefined, running: string): boolean {
  return stored !== undefined && (stored === running || running.startsWith(`${stored}-`));
}

/** Whether a {@link hashOfCode} was made with these options. */
export function hasOptions(code: string, options: unknown): boolean {
  return code.split("-")[1] === hashOfOptions(options);
}

/** The part of {@link hashOfCode} that identifies the options. */
export function hashOfOptions(options: unknown): string {
  return hashOf(describe(options, []));
}

/** The hash of a file's text, whatever its line endings. */
export function hashOfText(text: string): string {
  return hashOf(text.replaceAll("\r\n", "\n"));
}

/**
 * The text of a module when this thread first asked for it. A missing `cart.js` stands for `cart.ts`, as it does for
 * tsx. Empty if there is no such file.
 * @throws the error of a file that cannot be read.
 */
export function sourceOfModule(href: string): string {
  const source = sources.get(href) ?? (href.startsWith("file:") ? readSource(new URL(withSource(href))) : href);
  sources.set(href, source);
  return source;
}

/** The text of a class that has no module of its own, and of the classes that it extends. */
export function sourceOfClass(Class: object): string {
  if (typeof Class !== "function" || Class === Function.prototype) return "";
  return `${Function.prototype.toString.call(Class)}\n${sourceOfClass(Object.getPrototypeOf(Class))}`;
}

/** Remembers the {@link hashOfCode} from which a state machine was created. */
export function withCode<Machine extends object>(machine: Machine, code: string): Machine {
  codes.set(machine, code);
  return machine;
}

/** See {@link withCode}. All other state machines, such as those of a simulation, share the hash of no code. */
export function codeOf(machine: object): string {
  return codes.get(machine) ?? NO_CODE;
}

const NO_CODE = hashOfCode("", undefined);

/** The bytes of a file as text. Empty if there is no such file. @throws the error of a file that cannot be read. */
export function readSource(file: URL | string): string {
  try {
    return readFileSync(file, "latin1");
  } catch (error) {
    if (NO_FILE.includes((error as NodeJS.ErrnoException).code)) return "";
    throw error;
  }
}

function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 12);
}

/** A text that is the same for equal options, in every version of Node.js. Stored hashes depend on it. */
function describe(value: unknown, ancestors: readonly unknown[]): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value !== "object" || value === null) return String(value);
  if (ancestors.includes(value)) return "cycle";
  const path = [...ancestors, value];
  const list = (items: Iterable<unknown>) => Array.from(items, (item) => describe(item, path)).join();
  // The content of shared memory changes while the machine runs.
  if (types.isSharedArrayBuffer(ArrayBuffer.isView(value) ? value.buffer : value)) return "shared";
  if (types.isArrayBuffer(value)) return describe(new Uint8Array(value), path);
  if (ArrayBuffer.isView(value)) {
    return `bytes(${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64")})`;
  }
  if (Array.isArray(value)) return `[${list(value)}]`;
  if (types.isMap(value)) return `map(${list(value)})`;
  if (types.isSet(value)) return `set(${list(value)})`;
  if (types.isDate(value)) return `date(${value.getTime()})`;
  if (types.isRegExp(value) || Error.isError(value) || types.isBoxedPrimitive(value)) {
    return `text(${JSON.stringify(String(value))})`;
  }
  const properties = Object.entries(value).filter(([, item]) => item !== undefined);
  return `{${list(properties.sort(([one], [other]) => (one < other ? -1 : 1)))}}`;
}
