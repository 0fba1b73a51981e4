import { type ClassObjects, type FieldChange, type HistoryEntry, invertChanges } from "flotilla";
import type { Product } from "./product.ts";

type Path = FieldChange["path"];

/** The start of `by` in the calls that take an entry back. The entry's position follows. */
const MARK = "take-back of ";

/** Takes back the bad entries from a time on, the latest first. Yields those that it leaves for a person to decide. */
export async function* takeBack(
  products: ClassObjects<typeof Product>,
  from: Date,
  isBad: (entry: HistoryEntry) => boolean,
): AsyncGenerator<{ entry: HistoryEntry; reason: string }> {
  const ids = new Set<string>();
  for await (const entry of products.changes({ from, changedOnly: true })) if (isBad(entry)) ids.add(entry.id);

  for (const id of ids) {
    const takenBack = new Set<string>();
    const kept: Path[] = []; // what later entries have changed
    let isReplaced = false; // whether a later entry has created or deleted the object

    const undo = async ({ kind, position, changes }: HistoryEntry) => {
      if (kind !== "changed") throw new Error(`the call has ${kind} the object`);
      if (isReplaced) throw new Error("the object was deleted later");
      const conflict = changes.find(({ path }) => kept.some((later) => overlap(path, later)));
      if (conflict) throw new Error(`${conflict.path.join(".")} was changed later`);
      await products.patch(id, invertChanges(changes), { by: MARK + position });
    };

    for await (const entry of products.history(id, { from, reverse: true, changedOnly: true })) {
      if (entry.by?.startsWith(MARK)) takenBack.add(entry.by);
      if (entry.by?.startsWith(MARK) || takenBack.has(MARK + entry.position)) continue;
      if (isBad(entry)) {
        const error = await undo(entry).catch((thrown: Error) => thrown);
        if (!error) continue;
        yield { entry, reason: error.message };
      }
      for (const { path } of entry.changes) kept.push(path);
      isReplaced ||= entry.kind !== "changed";
    }
  }
}

/** A whole field overlaps with each of its keys. */
function overlap(one: Path, other: Path): boolean {
  return one[0] === other[0] && (one.length === 1 || other.length === 1 || Object.is(one[1], other[1]));
}
