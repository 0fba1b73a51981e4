import type { ObjectClass } from "../../../object/object-class.ts";
import { InstanceRunner } from "../../../object/runner/instance-runner.ts";
import type { Surroundings } from "../../../object/runner/open-batch.ts";
import type { Invocation } from "../../../object/runner/runner.ts";
import { SINGLETON } from "../../../object/store/protocol.ts";

/** Creates or instantiates the object of `replicate`. */
export const CREATE: Invocation = {
  object: SINGLETON,
  method: "create",
  isBuiltin: true,
  given: [],
  isRead: false,
  idempotency: undefined,
};

/** The real runner of `replicate`, which shows its instance. */
export class InspectedRunner extends InstanceRunner {
  constructor(loaded: ObjectClass, surroundings: Surroundings) {
    super({ ...surroundings, catalog: new Map([[SINGLETON, loaded]]), cacheBytes: Number.POSITIVE_INFINITY });
  }

  /** The instance with all rows that have arrived; undefined if there is none that a method could run on. */
  get instance(): object | undefined {
    const object = this.cache.use(SINGLETON);
    object.catchUp();
    return object.isAdopted && object.state?.isSound ? object.state.root.instance : undefined;
  }
}
