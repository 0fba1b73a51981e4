import { runAlone } from "./helpers/run.ts";

/*
 * Measures what clients see while peers crash, pause and are partitioned, and checks that it is linearizable.
 *
 *     node bench/nemesis.ts --faults crash,pause,partition --peers 3,5 --report faults
 */
await runAlone("nemesis");
