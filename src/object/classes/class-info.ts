import type { Description } from "./description.ts";

/** An index as its class declares it; see `static indexes`. */
export interface IndexInfo {
  readonly name: string;
  /** Paths such as `address.city`. */
  readonly fields: readonly string[];
  readonly unique: boolean;
  /** The one of `fields` whose elements each have an entry. */
  readonly each?: string;
}

/** A class as this process has opened it. */
export interface ClassInfo {
  /** Its name in `open`. */
  readonly name: string;
  /** The methods that can be called, including `reads`. */
  readonly methods: readonly string[];
  /** The methods in `static reads`. */
  readonly reads: readonly string[];
  readonly indexes: readonly IndexInfo[];
  /** Whether it declares a history; see `static history`. */
  readonly hasHistory: boolean;
}

export function classInfoOf(name: string, { methods, reads, indexes, history }: Description): ClassInfo {
  return structuredClone({ name, methods, reads, indexes, hasHistory: Boolean(history) });
}
