import type { RaftError } from "./errors.ts";

/** Reports a problem where there is no logger. Node prints it, unless the app has turned warnings off. */
export function processWarning({ message, code }: Pick<RaftError, "message" | "code">, detail?: string): void {
  process.emitWarning(message, { type: "FlotillaWarning", code, detail });
}
