import { inspect } from "node:util";
import { CannotApply } from "../../machine/apply.ts";
import { decode } from "../../machine/codec.ts";
import { beginStep } from "../../machine/command-clock.ts";
import { IMPORT_SNAPSHOT, OBJECT_VERSIONS, type SnapshotImport } from "../../machine/offers.ts";
import type { ApplyContext, DurableStateMachine, StateReader, StateWriter } from "../../machine/state-machine.ts";
import { ObjectImport } from "../legacy/import-snapshot.ts";
import { NEEDS_REPLAY, SEE_MANUAL } from "../legacy/refusals.ts";
import { appendEvents, readEventPage } from "./event-log.ts";
import { FORMAT, rowPrefix, versionKey } from "./keys.ts";
import {
  ABSENT,
  type Changes,
  COMMIT,
  type Command,
  type Commit,
  type EventPage,
  FINISH,
  forEachLine,
  type Lines,
  lineOf,
  type Query,
  RELEASE,
  REMOVED,
  type RowPage,
  STAGE,
  type Version,
} from "./protocol.ts";
import { RecentChanges } from "./recent-changes.ts";
import { dropStaged, stage, takeStaged } from "./staging.ts";
import { currentTurn, leaveQueue, takeTurn } from "./turns.ts";

/** About how many characters a page of rows has. A replica answers it within a few milliseconds. */
const PAGE_LENGTH = 128 << 10;
/** The replica reports progress after this many rows of a commit, so that a large commit does not count as stuck. */
const ROWS_PER_STEP = 4_096;

/** The options of {@link ObjectStore}. */
export interface ObjectStoreOptions {
  /** Whether several executors write, and so need each other's changes. */
  readonly isShared: boolean;
}

/**
 * The state machine behind replicated objects: rows of text and a version for each object. It runs no application code.
 */
export default class ObjectStore implements DurableStateMachine<Command, boolean, Query> {
  readonly durable = true;
  /** Format 2. In format 1 this number was the `version` of the user's class, so it must exceed all of those. */
  readonly version = OBJECT_VERSIONS + 2;
  readonly #isShared: boolean;
  #recent = new RecentChanges();

  constructor({ isShared }: ObjectStoreOptions = { isShared: false }) {
    this.#isShared = isShared;
  }

  opened(): void {
    this.#recent = new RecentChanges();
  }

  [IMPORT_SNAPSHOT](): SnapshotImport {
    return new ObjectImport();
  }

  /** An imported state is converted already. Any other one of a lower version belongs to another state machine. */
  migrate(_from: number, state: StateReader): void {
    if (state.get(FORMAT) === undefined) throw new Error("it is not that of a replicated object");
  }

  apply(command: Command, { index, time }: ApplyContext, state: StateWriter): boolean {
    if (state.get(FORMAT) !== 2) {
      if (typeof command?.[0] !== "number")
        throw new CannotApply(`${NEEDS_REPLAY} from entry ${index} on. ${SEE_MANUAL}`);
      state.put(FORMAT, 2);
    }
    switch (command?.[0]) {
      case COMMIT:
        return this.#commit(command, time, state);
      case STAGE:
        stage(state, command, time);
        return true;
      case FINISH: {
        const bytes = takeStaged(state, command, time);
        return bytes !== undefined && this.#commit(decode(bytes) as Commit, time, state);
      }
      case RELEASE: {
        const [, executor, isAlone] = command;
        const leaves = (other: string) => isAlone || other === executor;
        leaveQueue(state, leaves, time);
        dropStaged(state, leaves, time);
        return true;
      }
      default:
        throw new TypeError(`${inspect(command)} is not a command of the object store: call the object's methods`);
    }
  }

  query(query: Query, state: StateReader): Changes | RowPage | EventPage {
    switch (query.ask) {
      case "changes": {
        const version = versionOf(state, query.object);
        return { version, rows: this.#recent.between(query.object, query.since, version), turn: currentTurn(state) };
      }
      case "rows":
        return readRows(state, query.object, query.from);
      case "events":
        return readEventPage(state, query.after);
      default:
        throw new TypeError(`${inspect(query)} is not a query of the object store: call the object's methods`);
    }
  }

  #commit([, executor, id, turnMs, writes]: Commit, time: number, state: StateWriter): boolean {
    const isCurrent = writes.every(([object, expected]) => versionOf(state, object) === expected);
    if (!takeTurn(state, [executor, turnMs], isCurrent, time)) return false;
    for (const [object, expected, rows, events] of writes) {
      if (rows === "" && events.length === 0) continue;
      writeRows(state, object, rows);
      appendEvents(state, object, events);
      state.put(versionKey(object), id);
      if (this.#isShared) this.#recent.add(object, expected, id, rows);
    }
    return true;
  }
}

function versionOf(state: StateReader, object: string): Version {
  return (state.get(versionKey(object)) as Version | undefined) ?? ABSENT;
}

function writeRows(state: StateWriter, object: string, rows: Lines): void {
  const prefix = rowPrefix(object);
  let count = 0;
  forEachLine(rows, (key, text) => {
    if (++count % ROWS_PER_STEP === 0) beginStep();
    if (text.startsWith(REMOVED)) state.delete(prefix + key);
    else state.put(prefix + key, text);
  });
}

function readRows(state: StateReader, object: string, from: string): RowPage {
  const prefix = rowPrefix(object);
  const version = versionOf(state, object);
  let rows = "";
  for (const [storedKey, text] of state.entries({ prefix, from: prefix + from })) {
    const key = storedKey.slice(prefix.length);
    if (rows.length >= PAGE_LENGTH) return { version, rows, next: key };
    rows += lineOf(key, text as string);
  }
  return { version, rows, next: undefined };
}
