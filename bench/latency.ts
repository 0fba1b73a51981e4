import { runAlone } from "./helpers/run.ts";

/*
 * Measures latencies in an open loop at fixed rates, counted from when a command was due: while all peers take one
 * snapshot after the other, and while they take none.
 *
 *     node bench/latency.ts --rate 1000,10000 --state-mb 500 --durability disk --machine memory,durable --runs 5
 */
await runAlone("latency");
