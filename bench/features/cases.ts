import { ETCD_CASES } from "./etcd-cases.ts";
import { MAP_CASES } from "./map-cases.ts";
import { OBJECT_CASES } from "./object-cases.ts";
import { HOST_CASES, PROCESS_CASES } from "./process-cases.ts";
import { STATE_CASES } from "./state-cases.ts";
import { TOOL_CASES } from "./tool-cases.ts";
import type { Cases } from "./trial.ts";

export const CASES: Cases = {
  ...MAP_CASES,
  ...OBJECT_CASES,
  ...STATE_CASES,
  ...PROCESS_CASES,
  ...HOST_CASES,
  ...ETCD_CASES,
  ...TOOL_CASES,
};

/** The cases that start the etcd in the PATH. */
export const NEED_ETCD = Object.keys({ ...HOST_CASES, ...ETCD_CASES });
