import type { StateReader } from "../../../../machine/state-machine.ts";
import { nameOf } from "../../common/object-names.ts";
import { listObjects } from "../../store/object-rows.ts";
import { StoredObject } from "../../store/stored-object.ts";
import type { Population, SurveyQuery, SurveyStep } from "./survey-protocol.ts";

/*
 * A survey reads the versions and the declared fields of all objects of a class. It stands in for the layouts that do not tell
 * these: those of an import, and some from before format 17. No executor writes such a layout, so a survey stays valid for as
 * long as one is listed.
 */

/** How many objects one step reads. */
const STEP = 512;

export function surveyStep(state: StateReader, query: SurveyQuery): SurveyStep {
  const objects = listObjects(state, nameOf(query.class, ""), query.after, STEP);
  const each = objects.map((object): Population => {
    const { version, compatibleSince = version, declared } = new StoredObject(state, object).declaration;
    return { version, compatibleSince, fields: declared, conditional: [] };
  });
  return { populations: merged(each), next: objects.length < STEP ? undefined : objects.at(-1) };
}

/** Joins those that have the same versions. */
export function merged(populations: readonly Population[]): Population[] {
  const byVersions = new Map<string, Population>();
  for (const one of populations) {
    const key = `${one.version} ${one.compatibleSince}`;
    const other = byVersions.get(key) ?? one;
    const fields = other.fields.filter((field) => one.fields.includes(field));
    const all = new Set([...other.fields, ...other.conditional, ...one.fields, ...one.conditional]);
    byVersions.set(key, { ...one, fields, conditional: [...all].filter((field) => !fields.includes(field)) });
  }
  return [...byVersions.values()];
}
