import { runAlone } from "./helpers/run.ts";

/*
 * Measures how many reads a second a cluster serves, for every way to read. Each client has one read outstanding.
 * "reads a round" is how many linearizable reads were served by one round of messages that confirms the leader.
 *
 *     node bench/reads.ts --outstanding 1,64,1000 --ways leader,followers,lease,local,mixed --runs 5
 */
await runAlone("reads");
