import { serveSubject } from "../helpers/subject.ts";
import { openFlotilla } from "./flotilla.ts";
import { openSqlite } from "./sqlite.ts";
import type { Setup } from "./subject.ts";

await serveSubject(async (setup: Setup) =>
  setup.contestant.name === "sqlite" ? openSqlite(setup) : openFlotilla(setup),
);
