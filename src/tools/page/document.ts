import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { isSource, ownModule } from "../../home.ts";

/** The page as it is sent to the browser. */
export interface PageDocument {
  readonly html: string;
  /** The Content-Security-Policy: the browser runs the page's own script, and loads nothing from elsewhere. */
  readonly policy: string;
}

/** The page of a cluster, or the diagram of a run's messages. */
type PageName = "page" | "diagram";

const loaded: Partial<Record<PageName, Promise<string>>> = {};

/** A page's HTML. The build bundles it into one file; when running from source, it is bundled on first use. */
export function pageHtml(name: PageName = "page"): Promise<string> {
  loaded[name] ??= isSource
    ? joinFromSource(name)
    : readFile(new URL(`${name}.html`, ownModule("tools/page/index")), "utf8");
  return loaded[name];
}

async function joinFromSource(name: PageName): Promise<string> {
  // The URL is computed at run time, so that bundlers do not try to resolve the build script.
  const script = new URL("../scripts/bundle-page.mjs", ownModule("index")).href;
  const { bundlePage } = (await import(script)) as { readonly bundlePage: (name: PageName) => Promise<string> };
  return bundlePage(name);
}

/** Computes the policy for the HTML, which allows only the inline script and styles that it contains. */
export function withPolicy(html: string): PageDocument {
  const hashes = (element: string) =>
    [...html.matchAll(new RegExp(`<${element}>(.*?)</${element}>`, "gs"))].map(
      ([, text = ""]) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`,
    );
  const policy = [
    "default-src 'none'",
    `script-src ${hashes("script").join(" ")}`,
    `style-src ${hashes("style").join(" ")}`,
    "connect-src 'self'",
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
  ].join("; ");
  return { html, policy };
}

/** Makes a file of a page: it carries its own policy, and `data` as JSON in the script element with this id. */
export function withData(page: string, id: string, data: unknown): string {
  // A script element ends at the first `</script`, even inside a string.
  const json = JSON.stringify(data).replaceAll("<", "\\u003c");
  const { html, policy } = withPolicy(page);
  return html
    .replace("<title>", () => `<meta http-equiv="Content-Security-Policy" content="${policy}">\n<title>`)
    .replace(`id="${id}">null<`, () => `id="${id}">${json}<`);
}
