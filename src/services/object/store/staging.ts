import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { partKey, STAGED } from "./keys.ts";
import type { Finish, Stage, Version } from "./protocol.ts";

// A commit that is too large for one command is stored in parts, which have no effect until the last command.

/** Parts are dropped when their executor has added none for this long, since it has probably died. */
const ABANDONED_MS = 600_000;

/** A commit that is being staged: how many parts have arrived, and when the last one did. */
type Staged = readonly [executor: string, id: Version, parts: number, time: number];

/** Stores a part, unless one before it is missing. An executor stages one commit at a time. */
export function stage(state: StateWriter, [, executor, id, part, bytes]: Stage, time: number): void {
  if (part === 0) dropStaged(state, (owner) => owner === executor, time);
  const all = stagedIn(state);
  if (part !== partsOf(all, id)) return;
  state.put(partKey(id, part), bytes);
  state.put(STAGED, [...all.filter(([, other]) => other !== id), [executor, id, part + 1, time] satisfies Staged]);
}

/** Removes the parts of a commit. @returns them joined; undefined if some are missing. */
export function takeStaged(state: StateWriter, [, executor, id, parts]: Finish, time: number): Uint8Array | undefined {
  if (partsOf(stagedIn(state), id) !== parts) return undefined;
  const bytes = Buffer.concat(Array.from({ length: parts }, (_, part) => state.get(partKey(id, part)) as Uint8Array));
  dropStaged(state, (owner) => owner === executor, time);
  return bytes;
}

/** Removes the parts of the executors for which `leaves` is true, and all abandoned ones. */
export function dropStaged(state: StateWriter, leaves: (executor: string) => boolean, time: number): void {
  const kept: Staged[] = [];
  for (const staged of stagedIn(state)) {
    const [executor, id, parts, lastTime] = staged;
    if (!leaves(executor) && time - lastTime < ABANDONED_MS) kept.push(staged);
    else for (let part = 0; part < parts; part++) state.delete(partKey(id, part));
  }
  if (kept.length > 0) state.put(STAGED, kept);
  else state.delete(STAGED);
}

function stagedIn(state: StateReader): readonly Staged[] {
  return (state.get(STAGED) as Staged[] | undefined) ?? [];
}

function partsOf(all: readonly Staged[], id: Version): number {
  return all.find(([, other]) => other === id)?.[2] ?? 0;
}
