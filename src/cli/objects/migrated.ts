import { isFingerprint } from "../../encoding/classes/constructed-fields.ts";
import type { StoredObjects } from "../../services/object/data/stored-objects.ts";
import { type Expected, needsSurvey, Unmigrated } from "../../services/object/runner/unmigrated.ts";
import type { OpenedClasses } from "../../services/object/store/opened-classes.ts";
import type { Layout, Layouts, LayoutsText } from "../../services/object/store/protocol.ts";
import type { Population } from "../../services/object/upgrade/store/survey-protocol.ts";
import { Survey } from "../../services/object/upgrade/survey.ts";

/**
 * Refuses a query as an app would. The command has no class, so it takes the highest stored version, and the fields with which
 * that version and the next one were last opened.
 * @param paths those of the index and of the query.
 * @throws RaftError `ERR_INDEX_UNAVAILABLE`
 */
export async function checkMigrated(stored: StoredObjects, className: string, paths: readonly string[]): Promise<void> {
  const text = await stored.ask<LayoutsText | null>({ ask: "layouts", class: className });
  if (text === null) return;
  const layouts: Layouts = JSON.parse(text);
  const survey = new Survey(className);
  const surveyed = () => survey.complete((query) => stored.ask(query));
  const listed = latestOf(layouts.listed.map(([, layout]) => layout)) as Layout;
  // An earlier format has not recorded whether a version is compatible, and an import has recorded nothing.
  const isVague = listed.version < 0 || (listed.compatibleSince === undefined && layouts.listed.length > 1);
  const found = isVague ? latestOf(await surveyed()) : undefined;
  const { version, compatibleSince } = found !== undefined && found.version >= listed.version ? found : listed;
  const names = (await openedFields(stored, className, version)) ?? fieldsOf(listed, found);
  const { conditional = [] } = listed;
  const constructed = { isFixed: true, declared: names, names, conditional, blank: [], migrated: [] };
  const expected: Expected = { version, compatibleSince, constructed };
  const populations = needsSurvey(layouts, expected) ? await surveyed() : [];
  const refusal = new Unmigrated(className, expected, layouts, populations).refusalOfQuery(paths);
  if (refusal !== undefined) throw refusal;
}

function latestOf<One extends { readonly version: number }>(all: readonly One[]): One | undefined {
  return all.toSorted((one, other) => one.version - other.version).at(-1);
}

/** Undefined if no process of format 17 or later has opened either version. */
async function openedFields(stored: StoredObjects, className: string, version: number): Promise<string[] | undefined> {
  const classes = [version, version + 1].map((one) => [className, one] as const);
  const opened = await stored.ask<OpenedClasses[]>({ ask: "opened", classes });
  const fields = opened.flatMap(({ known, last }) => known[last] ?? []);
  return fields.length === 0 ? undefined : fields;
}

function fieldsOf({ version, declared, names }: Layout, surveyed: Population | undefined): readonly string[] {
  return names ?? (version < 0 || isFingerprint(declared) ? (surveyed?.fields ?? []) : declared);
}
