import { fileURLToPath } from "node:url";
import { ownModule } from "../../../home.ts";
import { filesOnStack } from "../globals/stack-files.ts";

/** Enough frames to get past flotilla's spies and proxies. */
const FRAMES = 20;

/** The file of the innermost function on the stack that belongs neither to flotilla nor to Node.js. */
export function callerFile(): string | undefined {
  const own = fileURLToPath(new URL("./", ownModule("index")));
  const file = filesOnStack(FRAMES)
    .map((name) => (name.startsWith("file:") ? fileURLToPath(name) : name))
    .find((name) => !name.startsWith(own) && !name.startsWith("node:"));
  return file?.startsWith("data:") ? "a data: URL" : file;
}
