import { BOOLEAN, objectWith, optionType, required } from "../base/options/option-types.ts";

/** The types of `StoreOptions`. */
export const STORE_OPTIONS = {
  identity: objectWith("{ cluster, peer, store }", "cluster", "peer", "store"),
  configuration: required(optionType('{ voters: ["a", ...] }', (value) => Array.isArray(Object(value).voters))),
  born: BOOLEAN,
};
