import type { Catalog } from "../../../../services/object/classes/catalog.ts";
import { InstanceRunner } from "../../../../services/object/runner/instance-runner.ts";
import type { Environment } from "../../../../services/object/runner/open-batch.ts";
import type { Invocation } from "../../../../services/object/runner/runner.ts";

/** Creates or instantiates an object. */
export function creationOf(object: string): Invocation {
  return { object, method: "create", isBuiltin: true, args: [], isRead: false, idempotency: undefined };
}

/** The real runner, extended to expose its instances. */
export class InspectedRunner extends InstanceRunner {
  constructor(catalog: Catalog, environment: Environment, cacheBytes = Number.POSITIVE_INFINITY) {
    super({ ...environment, catalog, cacheBytes });
  }

  /** An instance with all rows that have arrived; undefined if there is none that a method could run on. */
  instanceOf(name: string): object | undefined {
    const object = this.cache.use(name);
    object.catchUp();
    return object.isAdopted && object.state?.isSound ? object.state.instance : undefined;
  }
}
