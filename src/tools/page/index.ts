/** `flotilla/page`: a live page of a running cluster, on which faults can be injected by hand. */

export { openPage, type Page } from "./open-page.ts";
export type { PageOptions } from "./options.ts";
