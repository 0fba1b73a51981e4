import { runAlone } from "./helpers/run.ts";

/*
 * Measures how long a single client waits that appends to a key, one append after the other. These are the Speed tests
 * of MIT's lab, on disk.
 *
 *     node bench/sequential.ts --appends 1000 --durability disk,process --snapshot-every 0,1000 --runs 5
 */
await runAlone("sequential");
