import { runAlone } from "./helpers/run.ts";

/*
 * Measures the CPU, memory and disk space that commands take as the log, the state, the peers and the clients grow, and
 * what an idle cluster takes.
 *
 *     node bench/growth.ts --parts log,state,accounts,peers,clients,idle --entries 100000,10000000
 */
await runAlone("growth");
