import { isError } from "../../base/errors/thrown.ts";

/** Called before a restore sends its first fence, and with `isCertain` once that is in the archive. */
export type OnTakeover = (url: string, isCertain: boolean) => void;

/**
 * Runs a restore or a start that may take an archive over. If it fails after that, nobody may be serving, so its error says
 * so. The error keeps its class and its fields.
 */
export async function notingTakeover<Result>(run: (onTakeover: OnTakeover) => Promise<Result>): Promise<Result> {
  let archive: string | undefined;
  let hasFenced = false;
  try {
    return await run((url, isCertain) => {
      archive = url;
      hasFenced ||= isCertain;
    });
  } catch (error) {
    if (archive !== undefined && isError(error)) append(error, noteFor(error, archive, hasFenced));
    throw error;
  }
}

function noteFor(error: Error, url: string, hasFenced: boolean): string {
  const attempt = `This attempt ${hasFenced ? "has" : "may have"} taken over the archive ${url}`;
  // A later takeover has won. Its error has the advice, and a repeated start in this directory would be refused.
  const hasLost = [error, error.cause].some(
    (one) => isError(one) && Reflect.get(one, "code") === "ERR_ARCHIVE_MISMATCH",
  );
  if (hasLost) return `${attempt} just before the other one did`;
  const advice = "Repeat it once the cause is removed, or restore with a takeover in another directory";
  return `${attempt}, which stops the previous writer for good. ${advice}`;
}

/** Node prints the stack of an uncaught error, which has a copy of the message. */
function append(error: Error, sentence: string): void {
  const { message, stack } = error;
  const longer = `${message.replace(/\.$/, "")}. ${sentence}`;
  Reflect.set(error, "message", longer);
  Reflect.set(
    error,
    "stack",
    stack?.replace(message, () => longer),
  );
}
