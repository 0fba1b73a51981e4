import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export interface KillOptions {
  /** The folders whose files count. They must exist. */
  readonly roots: readonly string[];
  /** The process is killed just before this operation, counted from 1. Default: never. */
  readonly at?: number | undefined;
  /** Whether counting begins only with the process's first write to stdout. Default false. */
  readonly afterOutput?: boolean;
  /** Whether each write to a TCP socket counts too. Default false. */
  readonly network?: boolean;
}

export interface KilledRun {
  /** False if the process ended before it reached the operation. */
  readonly isKilled: boolean;
  /** The exit code. Null after a signal. */
  readonly code: number | null;
  /** The operations, such as `rename /data/cluster.json`. After a kill, the last one was not carried out. */
  readonly operations: readonly string[];
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs Node.js with these arguments, and kills it with SIGKILL at one of its mutating file operations; see `killer.c`.
 * It needs Linux and a C compiler, which `canRecord` checks.
 */
export async function runKilled(
  args: readonly string[],
  { roots, at, afterOutput, network }: KillOptions,
): Promise<KilledRun> {
  const folder = workFolder();
  const log = join(folder, `${++runs}.log`);
  const env = {
    ...process.env,
    LD_PRELOAD: join(folder, "killer.so"),
    // Operations through io_uring would bypass the C library.
    UV_USE_IO_URING: "0",
    KILL_ROOTS: roots.map((root) => realpathSync(root)).join(":"),
    KILL_AT: String(at ?? 0),
    KILL_LOG: log,
    KILL_PARENT: String(process.pid),
    ...(afterOutput && { KILL_AFTER_OUTPUT: "1" }),
    ...(network && { KILL_NETWORK: "1" }),
  };
  const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "pipe"] });
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name].setEncoding("utf8").on("data", (text: string) => {
      output[name] += text;
    });
  }
  const [code, signal] = (await once(child, "close")) as [number | null, string | null];
  const operations = readFileSync(log, "utf8").split("\n").slice(0, -1);
  rmSync(log);
  return { isKilled: signal === "SIGKILL", code, operations, ...output };
}

let runs = 0;
let built: string | undefined;

/** A folder with the compiled library, which lasts as long as this process. */
function workFolder(): string {
  if (built !== undefined) return built;
  const folder = mkdtempSync(join(tmpdir(), "killer-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const source = fileURLToPath(new URL("killer.c", import.meta.url));
  execFileSync("cc", ["-shared", "-fPIC", "-O1", "-o", join(folder, "killer.so"), source, "-ldl"]);
  built = folder;
  return folder;
}
