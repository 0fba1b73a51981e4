import type { AnyFilter, IndexValue, PageOptions, RangeOptions } from "../classes/index-types.ts";
import type { ObjectReadOptions } from "../executor/call-queue.ts";

/** The options of `count` and `sum`. */
export interface CountOptions<Where = readonly IndexValue[], Next = IndexValue, Filtered = AnyFilter>
  extends RangeOptions<Where, Next, Filtered>,
    Omit<ObjectReadOptions, "idempotencyKey" | "by"> {}

/** The options of `groups`. */
export interface GroupOptions<
  Where = readonly IndexValue[],
  Next = IndexValue,
  Filtered = AnyFilter,
  By = readonly string[],
  Summed = string | undefined,
> extends CountOptions<Where, Next, Filtered> {
  /**
   * From 1 to 8 paths, whose stored values are the key of a group. They need not be indexed. A missing value counts as
   * null. The `each` path of the index stands for the entry's element.
   */
  readonly by: By;
  /** The path whose values are added in each group. Default: none, and the groups have no `sum`. */
  readonly sum?: Summed;
}

/** The options of `find` and `findAll`. */
export interface FindOptions<Where = readonly IndexValue[], Next = IndexValue, Selected = string, Filtered = AnyFilter>
  extends PageOptions<Where, Next, Selected, Filtered>,
    Omit<ObjectReadOptions, "idempotencyKey" | "by"> {}
