/** The values of `process.arch` with 32 bits. LMDB's pages have another layout there, which flotilla cannot read. */
const NARROW: ReadonlySet<string> = new Set(["arm", "ia32", "mips", "mipsel", "ppc", "s390", "x32"]);

/**
 * Rejects a 32-bit Node.js. The entry points that start threads or open stores call it when they are imported.
 * @throws Error that names the architecture.
 */
export function checkRuntime(): void {
  if (NARROW.has(process.arch)) {
    throw new Error(
      `flotilla's stores need a 64-bit Node.js, and this one is 32-bit (${process.arch}): install a 64-bit build`,
    );
  }
}
