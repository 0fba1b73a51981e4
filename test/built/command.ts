import { compiled } from "./compiled.ts";

/** The file of the built command `flotilla`, for `node` to run. */
export function command(): string {
  return compiled("src/cli/main.ts");
}
