import { runAlone } from "./helpers/run.ts";

/*
 * Measures the time from a leader's crash, pause or partition to the next commit, in hundreds of trials.
 *
 *     node bench/failover.ts --faults crash,pause,partition --trials 300
 */
await runAlone("failover");
