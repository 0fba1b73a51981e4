import type { KeyValueInput } from "./key-value.ts";
import { beginningWith, keyValueModel } from "./key-value.ts";
import { MissingOperation } from "./missing-operation.ts";
import type { Model } from "./model.ts";

/** An operation on a register. */
export type RegisterInput =
  | { readonly op: "read" }
  | { readonly op: "write"; readonly value: unknown }
  /** Writes `value` if the register holds `expected`. */
  | { readonly op: "cas"; readonly expected: unknown; readonly value: unknown };

/** The output of an operation on a register: the value for a `read`, and `{ swapped: boolean }` for a `cas`. */
export type RegisterOutput = unknown;

/** The model of a register that is initially null. Values are plain data. Null cannot be written. */
export const registerModel: Model<unknown, RegisterInput, RegisterOutput> = {
  ...asRegister(keyValueModel),
  narrow: (operations) => {
    const narrow = keyValueModel.narrow?.(operations.map(({ input, output }) => ({ input: asCommand(input), output })));
    const effectKey = narrow?.effectKey;
    return {
      ...asRegister(narrow ?? keyValueModel),
      ...(effectKey === undefined ? {} : { effectKey: (input) => effectKey(asCommand(input)) }),
    };
  },
};

/** Like {@link registerModel}, for a register that initially holds this value. */
export function registerModelWith(first: unknown): Model<unknown, RegisterInput, RegisterOutput> {
  return beginningWith(registerModel, first);
}

/** Derives the register model from the key-value model, by treating the register as one key. */
function asRegister(
  model: Model<unknown, KeyValueInput, unknown>,
): Pick<Model<unknown, RegisterInput, RegisterOutput>, "name" | "init" | "step" | "stateKey" | "describe"> {
  return {
    name: "register",
    init: model.init,
    step: (state, input, output) => model.step(state, asCommand(input), output),
    stateKey: (state) => model.stateKey?.(state) ?? "",
    describe: (input, output) =>
      (model.describe?.(asCommand(input), output) ?? "")
        .replace(/^get/, "read")
        .replace(/^put/, "write")
        .replace(" register", ""),
  };
}

function asCommand(input: RegisterInput): KeyValueInput {
  switch (input.op) {
    case "read":
      return { op: "get", key: "register" };
    case "write":
      return { op: "put", key: "register", value: input.value };
    case "cas":
      return { ...input, key: "register" };
    default:
      throw new MissingOperation("register", input);
  }
}
