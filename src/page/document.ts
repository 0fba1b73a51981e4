import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { isSource, ownModule } from "../home.ts";

/** The page as it is sent to the browser. */
export interface PageDocument {
  readonly html: string;
  /** The Content-Security-Policy: the browser runs the page's own script, and loads nothing from elsewhere. */
  readonly policy: string;
}

let loaded: Promise<string> | undefined;

/** The page's HTML. The build bundles it into one file; when running from source, it is bundled on first use. */
export function pageHtml(): Promise<string> {
  loaded ??= isSource ? joinFromSource() : readFile(new URL("page.html", ownModule("page/index")), "utf8");
  return loaded;
}

async function joinFromSource(): Promise<string> {
  // The URL is computed at run time, so that bundlers do not try to resolve the build script.
  const script = new URL("../scripts/bundle-page.mjs", ownModule("index")).href;
  const { bundlePage } = (await import(script)) as { readonly bundlePage: () => Promise<string> };
  return bundlePage();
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
