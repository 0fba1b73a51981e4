import type { Query } from "../../http/params.ts";
import type { AnyObjects } from "../app.ts";

// A count so far, and a position in an index, hold values as one release of the class reads them. So a link that has either
// names that release in the parameter `release`, and no other release continues it.

/** The parameters of the same list at its beginning. */
export function fromStart(params: URLSearchParams): Query {
  const continuing = ["counted", "after", "release", "auto", "done"];
  return Object.fromEntries([...params].filter(([name]) => !continuing.includes(name)));
}

/** Whether the link continues what another release of the class has begun. */
export function isOfOtherRelease(params: URLSearchParams, objects: AnyObjects): boolean {
  const holdsValues = params.has("counted") || (params.has("index") && params.has("after"));
  return holdsValues && params.get("release") !== objects.release();
}
