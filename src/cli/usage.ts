import { stdout } from "./output.ts";

/** Prints a text that is the whole answer, such as the version. @returns the exit code. */
export function printAnswer(text: string): number {
  stdout.write(text);
  return 0;
}
