import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { isSource, ownModule } from "../home.ts";

/** The page as the browser gets it. */
export interface PageDocument {
  readonly html: string;
  /** The Content-Security-Policy: the browser runs the page's own script, and loads nothing from elsewhere. */
  readonly policy: string;
}

let loaded: Promise<string> | undefined;

/** The HTML of the page. The build has joined it into one file; from the source it is joined now. */
export function pageHtml(): Promise<string> {
  loaded ??= isSource ? joinFromSource() : readFile(new URL("page.html", ownModule("page/index")), "utf8");
  return loaded;
}

async function joinFromSource(): Promise<string> {
  // An address that is put together at run time, since bundlers must not look for the build's script.
  const script = new URL("../scripts/bundle-page.mjs", ownModule("index")).href;
  const { bundlePage } = (await import(script)) as { readonly bundlePage: () => Promise<string> };
  return bundlePage();
}

/** Adds the policy to the HTML. It allows exactly the script and the styles that are in it. */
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
