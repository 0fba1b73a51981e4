import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/**
 * Compiles everything that runs outside the benchmark's own process to `.mjs` files. So no contestant pays for a TypeScript
 * loader, in time or in memory.
 * @param entryPoints relative to `bench`.
 */
export async function compile(folder: string, entryPoints: string[]): Promise<void> {
  await build({
    absWorkingDir: fileURLToPath(new URL("..", import.meta.url)),
    entryPoints,
    outdir: folder,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node26",
    external: ["cloudflare:workers"],
  });
}
