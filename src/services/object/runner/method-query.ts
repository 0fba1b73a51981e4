import type { ObjectClass } from "../classes/class-definition.ts";
import type { IndexPage } from "../classes/index-types.ts";
import { classIn, nameOf } from "../common/object-names.ts";
import { unbuiltIndex } from "../common/read-only.ts";
import type { PagePlan } from "../methods/plan-query.ts";
import { valuesOf } from "../methods/query-paths.ts";
import type { Fields } from "../state/properties.ts";
import { findInMethod } from "./find-in-method.ts";
import type { OpenBatch } from "./open-batch.ts";
import { behindAmong, type Unmigrated } from "./unmigrated.ts";

/**
 * Runs a query of the running method, as if all objects of the class were migrated.
 * @throws RaftError `ERR_INDEX_UNAVAILABLE` if it needs a pass; as `findInMethod` does; to interrupt the call.
 */
export function runQuery(batch: OpenBatch, loaded: ObjectClass, plan: PagePlan): IndexPage<Fields> {
  const { transaction, indexes, migrations } = batch;
  const { class: name, index, select } = plan.query;
  const stored = indexes?.forQuery(name, index);
  const declared = loaded.indexes.find((definition) => definition.name === index);
  if (batch.isReadOnly && stored === undefined && declared !== undefined)
    throw transaction.abort(unbuiltIndex(name, index));
  const { loads } = migrations;
  let unmigrated: Unmigrated | undefined;
  const page = findInMethod(plan, {
    index: stored,
    classes: loaded.classes,
    overrides: transaction.overriding(batch.cache.used.filter((object) => classIn(object.name) === name)),
    ask(query) {
      const answer = batch.search({ ...query, declared });
      if ("refusal" in answer || answer.layouts === undefined) return answer;
      unmigrated = indexes?.unmigrated(name, loaded, answer.layouts);
      const refusal = unmigrated?.refusalOfQuery([...(stored?.fields ?? []), ...valuesOf(plan.query)]);
      if (refusal !== undefined && !migrations.catchUp(name, loaded)) throw transaction.abort(refusal);
      return answer;
    },
    migrate(items) {
      const ids = unmigrated?.affects(select) ? behindAmong(items, loaded).map(([id]) => id) : [];
      const texts = ids.length === 0 ? [] : migrations.textsOf(ids.map((id) => nameOf(name, id)));
      return new Map(ids.map((id, at) => [id, texts[at]]));
    },
    requireFirst: () => batch.requireFirst(),
    abort: (error) => transaction.abort(error),
  });
  // The objects that were loaded meanwhile may have other keys, and override the store in the next run.
  return migrations.loads === loads ? page : runQuery(batch, loaded, plan);
}
