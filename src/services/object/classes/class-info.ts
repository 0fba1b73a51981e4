import type { CheckedCodec, ClassCodec } from "../../../encoding/values/codec.ts";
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
  /** The entries of `static classes` that have `encode`. Not enumerable, so that the rest can be cloned. */
  readonly codecs?: readonly ClassCodec[];
}

export function classInfoOf(name: string, { methods, reads, indexes, history, classes }: Description): ClassInfo {
  const info = structuredClone({ name, methods, reads, indexes, hasHistory: Boolean(history) });
  return Object.defineProperty(info, "codecs", { value: classes.codecs.map((one) => (one as CheckedCodec).entry) });
}
