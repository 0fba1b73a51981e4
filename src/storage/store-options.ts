import { objectWith } from "../base/object-type.ts";
import { FLAG, optionType, required, tolerant } from "../base/option-types.ts";

/** The types of `StoreOptions`. */
export const STORE_OPTIONS = {
  identity: tolerant(objectWith("{ cluster, peer, store }", "cluster", "peer", "store"), Boolean),
  configuration: required(optionType('{ voters: ["a", ...] }', (value) => Array.isArray(Object(value).voters))),
  born: FLAG,
};
