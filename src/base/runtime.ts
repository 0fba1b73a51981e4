/** The values of `process.arch` with 32 bits. LMDB's pages have another layout there, which flotilla cannot read. */
const NARROW: ReadonlySet<string> = new Set(["arm", "ia32", "mips", "mipsel", "ppc", "s390", "x32"]);

/**
 * Rejects the runtimes in which a cluster cannot run. The entry points that start threads or open stores call it when
 * they are imported. Under Bun before 1.4 a cluster crashes or hangs at its start. Deno's `receiveMessageOnPort` rejects
 * a thread's `parentPort`, on which a peer's loop depends.
 * @throws Error that names the supported runtimes.
 */
export function checkRuntime(): void {
  const { bun, deno } = process.versions;
  if (deno !== undefined) throw unsupported(`Deno ${deno}`);
  if (bun !== undefined && isOlder(bun, 1, 4)) throw unsupported(`Bun ${bun}`);
  if (NARROW.has(process.arch)) {
    throw new Error(
      `flotilla's stores need a 64-bit Node.js, and this one is 32-bit (${process.arch}): install a 64-bit build`,
    );
  }
}

function isOlder(version: string, major: number, minor: number): boolean {
  const [ownMajor = 0, ownMinor = 0] = version.split(".").map(Number);
  return ownMajor === major ? ownMinor < minor : ownMajor < major;
}

function unsupported(runtime: string): Error {
  return new Error(`${runtime} cannot run flotilla's threads: use Node.js 20.19 or later, or Bun 1.4 or later`);
}
