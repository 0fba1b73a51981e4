import type { StateReader } from "../../../machine/state-machine.ts";
import { classIn } from "../common/object-names.ts";
import type { Declaration } from "../state/rows.ts";
import type { Behind, BehindRequest, Wanted } from "./behind-protocol.ts";
import { layoutsText, recordedLayouts } from "./layouts.ts";
import { type Change, DELETE } from "./protocol.ts";
import type { RecentChanges } from "./recent-changes.ts";
import { StoredObject } from "./stored-object.ts";
import { versionOf } from "./version.ts";

/*
 * An object is behind its class if loading it would store a migration or a new field. The layouts only tell that some object may
 * be. To find those that another release has written since a pass, the replica tests its recent changes, so nothing is stored.
 */

export function findBehind(
  state: StateReader,
  recent: RecentChanges<Change>,
  className: string,
  { wanted, since, among }: BehindRequest,
): Behind {
  const version = versionOf(state);
  const changes = since === undefined ? undefined : recent.between(since, version);
  const written = changes?.filter(([, object]) => classIn(object) === className);
  const names = new Set(among);
  for (const [op, object] of written ?? []) {
    if (op === DELETE) names.delete(object);
    else names.add(object);
  }
  const objects = [...names].filter((name) => mayBeBehind(new StoredObject(state, name).declaration, wanted));
  const layouts = recordedLayouts(state, className) ?? layoutsText(state, className);
  return { version, objects, written: written?.length, layouts };
}

/** False only if the class can use the object as it is. A higher version records the fields of this one; see state/declared.ts. */
export function mayBeBehind({ version, compatibleSince = version, declared }: Declaration, wanted: Wanted): boolean {
  if (version < wanted.version || compatibleSince > wanted.version) return true;
  return wanted.names.some((name) => !declared.includes(name) && !declared.includes(`${name}@${wanted.version}`));
}
