import { runAlone } from "./helpers/run.ts";

/*
 * Measures how long a new process takes until its first commit, in a new directory and in one that was used before.
 *
 *     node bench/start.ts --runs 10
 */
await runAlone("start");
