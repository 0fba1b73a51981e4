import { clearTimeout, setTimeout } from "../../../../timers.ts";
import { checkDataKind, FIRST_OBJECT } from "../../data/data-kind.ts";
import { readObjects } from "../../data/stored-objects.ts";
import { OPEN_MS } from "../../executor/executor.ts";

/** Refuses the data of the other of `open` and `replicate` while the version that wrote it can still open it. */
export async function checkBeforeUpgrade(directory: string, isMany: boolean): Promise<void> {
  const deadline = new AbortController();
  const timer = setTimeout(() => deadline.abort(), OPEN_MS);
  const reading = readObjects(directory, deadline.signal, ({ ask }) => ask<string[]>(FIRST_OBJECT));
  // If the stores cannot be read, the start reports why, or checks the kind itself.
  const first = await reading.catch(() => []);
  clearTimeout(timer);
  checkDataKind(first, isMany);
}
