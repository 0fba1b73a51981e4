import { runAlone } from "./helpers/run.ts";

/*
 * Measures how long a restart takes, depending on the length of the log and the size of the state. Also measures how
 * fast a returning follower catches up, from entries or a snapshot, and how much that slows down other clients.
 *
 *     node bench/recovery.ts --parts log,state,catch-up,install --entries 100000,10000000 --keys 1000000
 */
await runAlone("recovery");
