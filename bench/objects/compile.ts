import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/**
 * Compiles everything that runs outside the benchmark's own process to `.mjs` files. So no contestant pays for a TypeScript
 * loader, in time or in memory.
 */
export async function compile(folder: string): Promise<void> {
  await build({
    absWorkingDir: fileURLToPath(new URL(".", import.meta.url)),
    entryPoints: ["subject-process.ts", "workerd/worker.ts", "classes/*.ts"],
    outdir: folder,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    format: "esm",
    platform: "node",
    external: ["cloudflare:workers"],
  });
}
