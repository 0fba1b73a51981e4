import { isDeepStrictEqual } from "node:util";
import { html } from "hono/html";
import type { PendingMigration } from "../../../index.ts";
import { type Content, card, note } from "./elements.ts";
import { showChanges } from "./value.ts";

/** Says that an object awaits its migration, and what that will change. @param consequence what that means on this page. */
export function showMigration(pending: PendingMigration | undefined, consequence: string): Content {
  if (pending === undefined) return undefined;
  const { from, to, stored, migrated } = pending;
  const changes = Object.keys({ ...stored, ...migrated })
    .map((field) => ({
      path: [field],
      ...(Object.hasOwn(stored, field) && { before: stored[field] }),
      ...(Object.hasOwn(migrated, field) && { after: migrated[field] }),
    }))
    .filter((change) => !("before" in change && "after" in change && isDeepStrictEqual(change.before, change.after)));
  const goal = from < to ? `from version ${from} to ${to}` : "to the fields that its class now declares";
  return [
    html`<p class="notice warning">This object awaits its migration ${goal}. ${consequence}</p>`,
    card("What the migration will change", changes.length > 0 ? showChanges(changes, 1_000) : note("No field.")),
  ];
}
