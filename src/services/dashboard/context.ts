import type { Runs } from "./actions/started-actions.ts";
import type { App } from "./data/app.ts";
import { queryOf, type Target } from "./http/params.ts";

/** What all requests to one dashboard share. */
export interface Shared {
  readonly app: App;
  readonly runs: Runs;
  readonly overdueMs: number | undefined;
}

/** An authorized request. */
export interface Context extends Shared {
  /** The user's name. */
  readonly by: string;
  readonly canWrite: boolean;
  /** The prefix of all links, without a slash at its end. */
  readonly base: string;
  readonly params: URLSearchParams;
  readForm(): Promise<URLSearchParams>;
}

export function urlOf({ base }: Context, [page, query = {}]: Target): string {
  const text = queryOf(query);
  return `${base}/${page}${text && `?${text}`}`;
}
