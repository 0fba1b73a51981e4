import { runAlone } from "./helpers/run.ts";

/*
 * Measures how long a new process takes until its first commit, in a new directory and in one that was used before.
 * Users run the built package, so build it with `npm run build` first, and then run:
 *
 *     npx tsx bench/start.ts --dist --runs 10
 */
await runAlone("start");
