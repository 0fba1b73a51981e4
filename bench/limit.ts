import { runAlone } from "./helpers/run.ts";

/*
 * Measures what this machine allows, and how close a cluster comes to it: fsyncs, commits of LMDB in one and in several
 * environments at once, messages between threads, and a pipeline that has the cluster's threads but no Raft.
 *
 *     node bench/limit.ts --outstanding 1,64,1000,4000 --bytes 256 --durability disk --runs 5
 */
await runAlone("limit");
