// Bundles a page's markup, styles and script into one self-contained HTML file. The build runs this, and so does
// openPage() when flotilla runs from source.
import { readFile, writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const FOLDERS = { page: "../src/tools/page/browser/", diagram: "../src/tools/page/browser/diagram/" };

/**
 * @param {keyof typeof FOLDERS} name
 * @returns {Promise<string>}
 */
export async function bundlePage(name) {
  const folder = fileURLToPath(new URL(FOLDERS[name], import.meta.url));
  const { outputFiles } = await build({
    entryPoints: [`${folder}main.ts`, `${folder}style.css`],
    outdir: folder,
    write: false,
    bundle: true,
    minify: true,
    format: "iife",
    target: ["chrome111", "firefox113", "safari16.4"],
    charset: "utf8",
    logLevel: "warning",
  });
  const textOf = (ending) => outputFiles.find(({ path }) => path.endsWith(ending)).text.trim();
  const template = await readFile(`${folder}page.html`, "utf8");
  // Replacer functions, because `$&` is special in a replacement string.
  return template
    .replace("/* styles */", () => textOf(".css"))
    .replace("/* script */", () => textOf(".js").replaceAll("</script", "<\\/script"));
}

if (import.meta.main) {
  const [dist = "dist"] = process.argv.slice(2);
  for (const name of Object.keys(FOLDERS))
    await writeFile(resolve(dist, `tools/page/${name}.html`), await bundlePage(name));
}
