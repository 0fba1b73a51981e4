import { runAlone } from "./helpers/run.ts";

/*
 * Measures other Raft implementations with the same closed loop as flotilla: etcd, etcd's Raft library, Canonical's
 * C raft, and ra in one Erlang node and in three. Those that are not installed are skipped.
 * The output says how to install them, and bench/README.md how their setups differ.
 *
 *     node bench/versus.ts --outstanding 1,64,1000 --operations put,read --bytes 256 --runs 5
 */
await runAlone("versus");
