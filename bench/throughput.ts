import { runAlone } from "./helpers/run.ts";

/*
 * Measures how many commands a second a cluster applies. Each client has one command outstanding. The clients are
 * promises in one thread, as in an app, and the table also shows how much CPU time they take.
 *
 *     node bench/throughput.ts --peers 3 --outstanding 1,64,1000,4000 --bytes 256 --durability disk --runs 5
 */
await runAlone("throughput");
