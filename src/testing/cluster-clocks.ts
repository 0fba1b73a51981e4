import type { Faults } from "../actors/fault-control.ts";
import { type Clock, NODE_CLOCK } from "../base/clock.ts";

/** The clocks of the simulated clusters. The key is `faults`, which also identifies a cluster in a copy of its members. */
export const virtualClocks = new WeakMap<Faults, Clock>();

/** The clock by which a cluster runs. */
export function clockOf({ faults }: { readonly faults: Faults }): Clock {
  return virtualClocks.get(faults) ?? NODE_CLOCK;
}
