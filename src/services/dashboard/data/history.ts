import type { DecodeError, HistoryEntry } from "../../../index.ts";
import type { AnyObjects } from "./app.ts";

/** Up to `limit` entries below a position, the latest first. One that cannot be decoded is represented by its error. */
export async function latestEntries(
  objects: AnyObjects,
  id: string,
  limit: number,
  below: number | undefined,
): Promise<(HistoryEntry | DecodeError)[]> {
  const entries: (HistoryEntry | DecodeError)[] = [];
  while (entries.length < limit) {
    const before = entries.at(-1)?.position ?? below;
    try {
      for await (const entry of objects.history(id, { before, reverse: true, changedOnly: true }))
        if (entries.push(entry) === limit) break;
      break;
    } catch (error) {
      if ((error as DecodeError).code !== "ERR_UNDECODABLE") throw error;
      entries.push(error as DecodeError);
    }
  }
  return entries;
}

export function canTakeBack({ kind, changes }: HistoryEntry): boolean {
  return kind === "changed" && changes.length > 0 && !changes.some(({ isOmitted }) => isOmitted);
}
