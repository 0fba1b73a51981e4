import { html } from "hono/html";
import type { App } from "../data/app.ts";
import type { Content } from "./elements.ts";
import { showDate } from "./value.ts";

type PurgeScope = Awaited<ReturnType<App["purgeScope"]>>;

const PLACES = { directory: "the files", etcd: "the app's keys in etcd", memory: "the app's state in memory" } as const;
/** The latest time that a `Date` can hold, which stands for an unlimited retention. */
const NEVER = 8.64e15;

/** What a purge removes data from. */
export function placeOf({ storage }: PurgeScope): string {
  return PLACES[storage];
}

/** Where erased data remains after a purge. @param archivedUntil known once the purge is done. */
export function remainsOf(scope: PurgeScope, archivedUntil?: Date): Content {
  const { storage, resultsUntil } = scope;
  const remains: Content[] = [
    ...(storage === "etcd" ? inEtcd(scope) : []),
    inArchive(scope, archivedUntil),
    resultsUntil &&
      html`The stored results of the app's calls with an idempotency key may hold erased data until ${showDate(resultsUntil)}. Purge again after that.`,
    "Values that were copied into other objects or into tasks stay until you erase or cancel those, and purge again.",
    storage !== "memory" && "Backups, exports and logs are yours to delete.",
  ];
  return remains.map((text) => text && html`<p>${text}</p>`);
}

function inEtcd({ compactsEtcd }: PurgeScope): Content[] {
  return [
    !compactsEtcd &&
      "etcd still returns the data from its history, until you run “etcdctl compact” or etcd compacts by itself.",
    compactsEtcd
      ? "The purge compacts etcd's history, but the free pages of its database keep the data until you run “etcdctl defrag --cluster”."
      : "The free pages of etcd's database then keep it until you run “etcdctl defrag --cluster”.",
    "etcd's write-ahead log keeps it until later writes have rotated those files.",
  ];
}

function inArchive({ hasArchive }: PurgeScope, until: Date | undefined): Content {
  if (hasArchive === false) return undefined;
  if (until === undefined) {
    const archive = hasArchive ? "The archive" : "If the process that owns the directory has an archive, that";
    return `${archive} keeps the data for as long as its retainMs says. The result of the purge gives the date.`;
  }
  if (until.getTime() >= NEVER) return "The archive keeps the data for good, since its retention has no limit.";
  return html`The archive keeps the data until ${showDate(until)}. The app deletes it within about an hour of that, if it is running.`;
}
