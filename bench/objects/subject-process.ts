import { openFlotilla } from "./flotilla.ts";
import { openSqlite } from "./sqlite.ts";
import type { FlotillaSubject, Setup } from "./subject.ts";

// The process of one contestant. It replies once when it has opened its data, and then once for each request.

export interface Request {
  readonly method: keyof FlotillaSubject;
  readonly argument?: unknown;
}

process.once("disconnect", () => process.exit());
const setup: Setup = JSON.parse(process.argv[2] ?? "");
const subject = setup.contestant.name === "sqlite" ? openSqlite(setup) : await openFlotilla(setup);
// Errors are left unhandled: they are printed and crash the process, which the parent reports.
process.on("message", async ({ method, argument }: Request) => {
  process.send?.({ result: await (subject as FlotillaSubject)[method](argument as never) });
});
process.send?.({});
