import { describeConfiguration, isSameConfiguration } from "./configuration.ts";
import { eachEntry } from "./plain-log.ts";
import { demand } from "./rules.ts";
import type { Durable, Server } from "./server.ts";
import type { Save } from "./trace.ts";

/** A save is issued. Checks the parts that do not depend on its being durable. */
export function beginSave(server: Server, save: Save): void {
  server.saving = save;
  for (const { number, data } of save.chunks) {
    if (number === 0) server.aside = [];
    demand(
      number === server.aside.length,
      "installSnapshot",
      () => `chunk ${number} is staged after ${server.aside.length} others`,
    );
    server.aside.push(data);
  }
  if (save.snapshot !== undefined) takeSnapshot(server, save);
  demand(
    save.resetTo === undefined || save.resetTo.index === save.snapshot?.index,
    "installSnapshot",
    () => `the log is reset to start after ${save.resetTo?.index}, but the snapshot is at ${save.snapshot?.index}`,
  );
  const covered = (save.snapshot ?? server.durable.snapshot)?.index ?? 0;
  demand(
    save.compactTo === undefined || save.compactTo <= covered,
    "compaction",
    () => `entries up to ${save.compactTo} are discarded, but the snapshot covers ${covered}`,
  );
}

/** Checks that a saved snapshot is complete, and consists of the chunks that were received. */
function takeSnapshot(server: Server, { snapshot }: Save): void {
  if (server.completed === undefined) server.replaceState?.();
  const { completed } = server;
  // A snapshot without chunks is the saved state of a durable state machine. It discards what was staged.
  const aside = completed?.info.chunks === 0 ? [] : server.aside;
  const bytes = aside.reduce((sum, chunk) => sum + chunk.bytes, 0);
  demand(
    snapshot !== undefined && completed?.info.index === snapshot.index,
    "ownSnapshot",
    () => `the snapshot of ${snapshot?.index} is saved, but the complete one is that of ${completed?.info.index}`,
  );
  demand(
    aside.length === snapshot.chunks && snapshot.chunks === completed.info.chunks && bytes === snapshot.bytes,
    "installSnapshot",
    () =>
      `the snapshot has ${snapshot.chunks} chunks of ${snapshot.bytes} bytes, but ${aside.length} of ${bytes} were staged`,
  );
  const { configuration } = server.log.configurationAt(snapshot.index);
  const saved = snapshot.configuration ?? server.log.configurationAt(0).configuration;
  demand(
    isSameConfiguration(configuration, saved),
    "snapshotConfiguration",
    () =>
      `the snapshot of ${snapshot.index} has ${describeConfiguration(saved)}, but the log there has ${describeConfiguration(configuration)}`,
  );
  aside.forEach(({ crc }, number) => {
    const received = completed.chunks?.get(number)?.crc ?? crc;
    demand(received === crc, "installSnapshot", () => `chunk ${number} is not the one that was received`);
  });
  server.aside = [];
  server.completed = undefined;
}

/** The save is durable. It must have contained every change. */
export function endSave(server: Server): void {
  const { saving, log, durable } = server;
  demand(saving !== undefined, "persistFirst", () => "a save is reported as durable, but none was issued");
  const from = Math.min(server.dirtyFrom, saving.truncateFrom ?? Number.POSITIVE_INFINITY);
  write(durable, saving);
  demandSaved(server, from);
  demand(
    durable.log.lastIndex === log.lastIndex,
    "wholeSave",
    () => `the log on disk ends at ${durable.log.lastIndex}, but the log in memory at ${log.lastIndex}`,
  );
  server.dirtyFrom = Number.POSITIVE_INFINITY;
  server.saving = undefined;
}

/** Checks that term, vote, and the entries from `from` on are on disk as they are in memory. */
export function demandSaved({ durable, currentTerm, votedFor, log, dirtyFrom }: Server, from = dirtyFrom): void {
  demand(
    durable.currentTerm === currentTerm && durable.votedFor === votedFor,
    "wholeSave",
    () =>
      `term ${durable.currentTerm} with a vote for ${durable.votedFor ?? "nobody"} is on disk, but it is in term ` +
      `${currentTerm} with a vote for ${votedFor ?? "nobody"}`,
  );
  for (let index = Math.max(from, log.baseIndex + 1); index <= log.lastIndex; index++) {
    const entry = log.at(index);
    demand(
      entry !== undefined && durable.log.at(index) !== undefined && durable.log.has(index, entry),
      "wholeSave",
      () => `entry ${index} of term ${entry?.term} is not on disk`,
    );
  }
}

/** Applies a save to the state on disk, in the order of its fields. */
export function write(durable: Durable, { hardState, snapshot, resetTo, truncateFrom, batches }: Save): void {
  Object.assign(durable, hardState);
  if (snapshot !== undefined) durable.snapshot = snapshot;
  const { log } = durable;
  if (resetTo !== undefined) log.resetTo(resetTo);
  if (truncateFrom !== undefined) log.truncateFrom(truncateFrom);
  eachEntry(batches, (index, entry) => {
    demand(index === log.lastIndex + 1, "wholeSave", () => `entry ${index} is written after ${log.lastIndex}`);
    log.append(entry);
  });
}
