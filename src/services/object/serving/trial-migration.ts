import { unlessThrown } from "../../../base/errors/thrown.ts";
import type { Description } from "../classes/description.ts";
import type { StoredFields } from "../executor/stored-fields.ts";
import { type Invocation, type Runner, RunnerLost } from "../runner/runner.ts";
import { lineOf } from "../state/lines.ts";
import { decodeFields, parseWhole } from "../state/whole.ts";
import { ABSENT, type RowPage } from "../store/protocol.ts";

/** The limits of one request to the runner: objects, and characters of their rows. */
const BATCH_OBJECTS = 128;
const BATCH_LENGTH = 1 << 20;

/** An object, and its fields after `migrate`. */
type Migrated = readonly [stored: StoredFields, fields: object];

/**
 * Runs `migrate` on a copy of each object that awaits it, and discards the effects. Any other object keeps its fields. It leaves
 * out one that cannot be loaded, whose calls report that. The order may change.
 * @throws RaftError if `migrate` kills the thread of the classes; what `objects` throws.
 */
export async function* withMigrations(
  objects: AsyncIterable<StoredFields>,
  description: Description,
  runner: Runner,
): AsyncGenerator<Migrated> {
  let batch: StoredFields[] = [];
  let length = 0;
  for await (const stored of objects) {
    if (stored.version >= description.version || !description.fields.members.has("migrate")) {
      yield [stored, stored.fields];
      continue;
    }
    for (const [, text] of stored.rows) length += text.length;
    if (batch.push(stored) < BATCH_OBJECTS && length < BATCH_LENGTH) continue;
    yield* migrateBatch(batch, description, runner);
    batch = [];
    length = 0;
  }
  yield* migrateBatch(batch, description, runner);
}

async function* migrateBatch(
  batch: readonly StoredFields[],
  { classes }: Description,
  runner: Runner,
): AsyncGenerator<Migrated> {
  for (let rest = batch; rest.length > 0;) {
    const outcomes = await outcomesOf(rest, runner);
    for (const [at, text] of outcomes.entries()) {
      const fields = typeof text === "string" && unlessThrown(() => decodeFields(parseWhole(text), {}, classes));
      if (fields) yield [rest[at] as StoredFields, fields];
    }
    // The runner may answer only a prefix.
    rest = rest.slice(Math.max(1, outcomes.length));
  }
}

async function outcomesOf(objects: readonly StoredFields[], runner: Runner) {
  const calls = objects.map(
    ({ object }): Invocation => ({
      object,
      method: "fields",
      isBuiltin: true,
      args: ["migrated"],
      isRead: true,
      idempotency: undefined,
    }),
  );
  const pages = objects.map(
    ({ object, rows }): RowPage => [object, "", rows.map(([key, text]) => lineOf(key, text)).join(""), null],
  );
  try {
    return (await runner.runAside({ calls, pages, version: ABSENT, indexes: [] })).outcomes;
  } catch (error) {
    throw error instanceof RunnerLost ? error.error : error;
  }
}
