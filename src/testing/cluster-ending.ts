import type { Peer } from "../actors/peer-handle.ts";
import { messageOf } from "../base/thrown.ts";
import type { ClusterWatch } from "./watch.ts";

/**
 * Creates a test cluster's `stop` and its disposal. Both throw the cluster's failure, but the disposal only if no call
 * has: `await using` wraps two errors in a SuppressedError, of which some test runners print neither.
 * @param peers their `start` is wrapped, since it rejects with the error of a crash that also fails the cluster.
 * @param close stops the cluster, and resolves when the watch has seen all events. It is called once.
 */
export function clusterEnding(watch: ClusterWatch, peers: readonly Peer[], close: () => Promise<void>) {
  const failedStarts = new Set<string>();
  for (const peer of peers) {
    const start = peer.start.bind(peer);
    peer.start = () =>
      start().catch((error: unknown) => {
        failedStarts.add(messageOf(error));
        throw error;
      });
  }
  let closed: Promise<void> | undefined;
  const end = () => (closed ??= watch.settle().then(close));
  return {
    async stop(): Promise<void> {
      await end();
      watch.check();
    },
    async [Symbol.asyncDispose](): Promise<void> {
      // A call that rejects from now on cannot fail the test, whose body has ended.
      const { wasThrown } = watch;
      await end();
      const { failure } = watch;
      if (failure === undefined || wasThrown || failedStarts.has(messageOf(failure.cause))) return;
      // The test's own assertion may have failed too, which the disposal cannot know.
      console.error(`The cluster has failed: ${failure.message}`);
      watch.check();
    },
  };
}
