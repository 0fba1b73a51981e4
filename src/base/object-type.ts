import { type OptionType, optionType, required } from "./option-types.ts";

/** A required object that is recognized by these members, so that it may be of any class. */
export function objectWith(expected: string, ...members: readonly PropertyKey[]): OptionType {
  return required(optionType(expected, (value) => members.every((name) => Object(value)[name] !== undefined)));
}
