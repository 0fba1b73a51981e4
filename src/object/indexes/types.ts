import type { AnyFilter, IndexValue, PageOptions, RangeOptions } from "../classes/index-types.ts";
import type { ObjectReadOptions } from "../executor/call-queue.ts";

/** The options of `count` and `sum`. */
export interface CountOptions<Where = readonly IndexValue[], Next = IndexValue, Filtered = AnyFilter>
  extends RangeOptions<Where, Next, Filtered>,
    Omit<ObjectReadOptions, "idempotencyKey" | "by"> {}

/** The options of `find` and `findAll`. */
export interface FindOptions<Where = readonly IndexValue[], Next = IndexValue, Selected = string, Filtered = AnyFilter>
  extends PageOptions<Where, Next, Selected, Filtered>,
    Omit<ObjectReadOptions, "idempotencyKey" | "by"> {}
