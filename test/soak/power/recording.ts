import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { isInstalled } from "../../fixtures/programs.ts";

/** A change that a process made to the files below a folder, or its output. */
export type DiskEvent =
  | { readonly kind: "create" | "mkdir"; readonly path: string; readonly inode: number }
  | { readonly kind: "remove"; readonly path: string }
  | { readonly kind: "link" | "rename"; readonly path: string; readonly to: string }
  | { readonly kind: "write"; readonly inode: number; readonly at: number; readonly data: Buffer }
  | { readonly kind: "truncate"; readonly inode: number; readonly size: number }
  /** A flush began, ended, or failed. */
  | { readonly kind: "flush" | "flushed" | "failed"; readonly inode: number; readonly id: bigint }
  | { readonly kind: "said"; readonly text: string };

/** The kinds in the order of their numbers in `recorder.c`, from 1 on. */
const KINDS = [
  "create",
  "mkdir",
  "write",
  "truncate",
  "link",
  "rename",
  "remove",
  "flush",
  "flushed",
  "failed",
  "said",
] as const satisfies DiskEvent["kind"][];

const HEADER_BYTES = 32;

/** Where what is loaded into processes can be built, there is a compiler for C. */
export function canRecord(): boolean {
  return process.platform === "linux" && isInstalled("cc");
}

export interface RecordingOptions {
  /** An absolute path without symbolic links. */
  readonly root: string;
  /** The file for the events. */
  readonly log: string;
  /** One of this number of flushes fails. 0: none. */
  readonly fails: number;
  readonly seed: number;
  /** The folder in which the library is built if it is missing. */
  readonly folder: string;
}

/** The environment variables that make a process, and those that it starts, record their changes. */
export function recordingEnvironment({ root, log, fails, seed, folder }: RecordingOptions): Record<string, string> {
  const library = join(folder, "recorder.so");
  const source = fileURLToPath(new URL("recorder.c", import.meta.url));
  if (!existsSync(library)) execFileSync("cc", ["-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"]);
  return {
    LD_PRELOAD: library,
    POWER_ROOT: root,
    POWER_LOG: log,
    POWER_FAILS: String(fails),
    POWER_SEED: String(seed),
  };
}

/** Reads the recorded events in order, without an incomplete last one. */
export function* readRecording(log: string): Generator<DiskEvent> {
  const bytes = readFileSync(log);
  for (let at = 0; at + HEADER_BYTES <= bytes.byteLength;) {
    const kind = KINDS[bytes.readUInt32LE(at) - 1];
    const nameEnd = at + HEADER_BYTES + bytes.readUInt32LE(at + 4);
    const inode = Number(bytes.readBigUInt64LE(at + 8));
    const number = bytes.readBigUInt64LE(at + 16);
    const end = nameEnd + Number(bytes.readBigUInt64LE(at + 24));
    if (kind === undefined) throw new Error(`no event is like that at byte ${at} of ${log}`);
    if (end > bytes.byteLength) return;
    const [path = "", to = ""] = bytes.toString("utf8", at + HEADER_BYTES, nameEnd).split("\0");
    const data = bytes.subarray(nameEnd, end);
    at = end;
    switch (kind) {
      case "create":
      case "mkdir":
        yield { kind, path, inode };
        break;
      case "remove":
        yield { kind, path };
        break;
      case "link":
      case "rename":
        yield { kind, path, to };
        break;
      case "write":
        yield { kind, inode, at: Number(number), data };
        break;
      case "truncate":
        yield { kind, inode, size: Number(number) };
        break;
      case "flush":
      case "flushed":
      case "failed":
        yield { kind, inode, id: number };
        break;
      case "said":
        yield { kind, text: data.toString() };
        break;
      default:
        kind satisfies never;
    }
  }
}
