import type { Replicable } from "./types.ts";

/** A value that an index can hold. The kinds sort in this order, and strings by their UTF-16 units. */
export type IndexValue = null | boolean | number | bigint | Date | string;

/** Values by their paths. */
export type AnyFilter = Readonly<Record<string, IndexValue | readonly IndexValue[]>>;

/** The filter of a class: the paths of its public fields up to four levels deep, with values of their types. */
export type FilterOf<Class extends Replicable> = {
  readonly [Path in PathTo<FieldsOf<Class>, IndexValue>]?: OneOrMore<
    Extract<ValueAt<InstanceType<Class>, Path>, IndexValue>
  >;
};

/** The paths of a class that hold numbers or bigints. */
export type SumPath<Class extends Replicable> = PathTo<FieldsOf<Class>, number | bigint>;

/** The sum at such a path. It is the number 0 if there is no value. */
export type SumAt<Class extends Replicable, Path> =
  | ([Extract<ValueAt<InstanceType<Class>, Path>, number>] extends [never] ? 0 : number)
  | ([Extract<ValueAt<InstanceType<Class>, Path>, bigint>] extends [never] ? never : bigint);

/** The paths by which the entries of an index can be grouped. */
export type GroupPath<Class extends Replicable, Name> =
  PathTo<FieldsOf<Class>, IndexValue> | (EachPath<Class, Name> & string);

/** The types of the key of a group by such paths. */
export type GroupKey<Class extends Replicable, Name, By> = KeyValues<
  ValuesAt<InstanceType<Class>, By, EachPath<Class, Name>>
>;

/** The totals of the entries that have the same values at the paths of `by`. */
export interface Group<Key = IndexValue[], Sum = number | bigint | undefined> {
  /** Those values, in the order of the paths. */
  readonly key: Key;
  /** The number of entries, which is at least 1. */
  readonly count: number;
  /** The sum of their values at the path `sum`; the number 0 if they have none. Absent if the query has no `sum`. */
  readonly sum: Sum;
}

/** The entries of an index that a query reads. */
export interface RangeOptions<Where = readonly IndexValue[], Next = IndexValue, Filtered = AnyFilter> {
  /** The values of the leading fields. Default: none. */
  readonly where?: Where | undefined;
  /** The lowest value of the next field, inclusive. Without `to`, only values of its type are found, unless it is null. */
  readonly from?: Next | undefined;
  /** The value of the next field before which to stop, exclusive. Without `from`, only values of its type are found. */
  readonly to?: Next | undefined;
  /** Only strings in the next field that begin with this. */
  readonly prefix?: (Next & string extends never ? never : string) | undefined;
  /**
   * Only objects whose stored value at each path equals this value, or one of this list. A missing value equals null. It
   * may have 32 paths, and 1,000 values in all. Default: all objects.
   */
  readonly filter?: Filtered | undefined;
}

/** The options of a page. They are those of `find` within a method. */
export interface PageOptions<Where = readonly IndexValue[], Next = IndexValue, Selected = string, Filtered = AnyFilter>
  extends RangeOptions<Where, Next, Filtered> {
  /** Whether to begin with the highest key. `from` stays the lower bound. Default false. */
  readonly reverse?: boolean | undefined;
  /** The most items in a page, from 1 to 1,000. Default 100. Outside a method, a page also ends after about 1 MiB, and with a `filter` after 1,000 entries, even if it is empty. */
  readonly limit?: number | undefined;
  /**
   * Only items after this cursor: the `next` of the previous page, with the same index, `where` and `reverse`. It stays valid
   * across restarts, backups and imports.
   */
  readonly after?: string | undefined;
  /** The fields to copy. Default: all. */
  readonly select?: readonly Selected[] | undefined;
}

/** An object that a query has found, with copies of its stored fields. */
export interface Found<Fields> {
  readonly id: string;
  readonly fields: Fields;
}

/** A page of a query. */
export interface IndexPage<Fields> {
  readonly items: Found<Fields>[];
  /** The `after` of the next page, which is safe in a URL; undefined if this is the last one. */
  readonly next: string | undefined;
}

/** The names of the indexes that a class declares. */
export type IndexName<Class> = Class extends { readonly indexes: infer All } ? keyof All & string : never;

/** The public fields of a class's instances. */
export type FieldsOf<Class extends Replicable> = {
  [Name in keyof InstanceType<Class> as InstanceType<Class>[Name] extends (...args: never[]) => unknown
    ? never
    : Name]: InstanceType<Class>[Name];
};

/** The types of the fields of an index. They are unknown without `as const`, and for private fields. */
export type KeyOf<Class extends Replicable, Name> = Class extends { readonly indexes: infer All }
  ? ValuesAt<InstanceType<Class>, PathsOf<All[Name & keyof All]>, EachOf<All[Name & keyof All]>>
  : never;

/** What `where` may be. */
export type Leading<Key> = Key extends readonly [...infer Before, unknown]
  ? Readonly<Key> | Leading<Before>
  : Readonly<Key>;

/** The type of the field after those of `where`. */
export type NextOf<Key, Where> = Key extends readonly unknown[]
  ? Where extends readonly unknown[]
    ? Exclude<Key[Where["length"]], undefined>
    : never
  : never;

type PathsOf<Declared> = Declared extends { readonly fields: infer Paths } ? Paths : Declared;

type EachOf<Declared> = Declared extends { readonly each: infer Path } ? Path : never;

type EachPath<Class, Name> = Class extends { readonly indexes: infer All } ? EachOf<All[Name & keyof All]> : never;

type KeyValues<Values> = { [At in keyof Values]: Extract<Values[At], IndexValue> };

type ValuesAt<Instance, Paths, Each> = {
  -readonly [At in keyof Paths]: Paths[At] extends Each
    ? ElementOf<ValueAt<Instance, Paths[At]>>
    : ValueAt<Instance, Paths[At]>;
};

type ElementOf<Value> = [Extract<Value, Iterable<unknown> & object>] extends [never]
  ? IndexValue
  : Value extends Iterable<infer Element> & object
    ? Exclude<Element, undefined>
    : never;

type OneOrMore<Value> = Value | readonly Value[];

/** The paths within a value that may lead to a `Leaf`. */
type PathTo<Value, Leaf, Depth extends readonly unknown[] = []> = Depth["length"] extends 4
  ? never
  : Value extends readonly (infer Item)[]
    ? StepTo<"length", number, Leaf, Depth> | StepTo<`${number}`, Item, Leaf, Depth>
    : Value extends IndexValue | undefined | ReadonlySet<unknown> | ReadonlyMap<unknown, unknown> | ArrayBufferView
      ? never
      : { [Name in keyof Value & string]: StepTo<Name, Value[Name], Leaf, Depth> }[keyof Value & string];

type StepTo<Step extends string, Value, Leaf, Depth extends readonly unknown[]> = unknown extends Value
  ? Step | `${Step}.${string}`
  : (Value extends Leaf ? Step : never) | `${Step}.${PathTo<Value, Leaf, [...Depth, unknown]>}`;

type ValueAt<Value, Path> = Value extends null | undefined
  ? null
  : Path extends `${infer Step}.${infer Rest}`
    ? Step extends keyof Value
      ? ValueAt<Value[Step], Rest>
      : IndexValue
    : Path extends keyof Value
      ? unknown extends Value[Path]
        ? IndexValue
        : Exclude<Value[Path], undefined> | (undefined extends Value[Path] ? null : never)
      : IndexValue;
