import type { Peer } from "../../actors/app/peer-handle.ts";
import { messageOf } from "../../base/errors/thrown.ts";
import { LabError } from "./lab-error.ts";
import type { ClusterWatch } from "./watch.ts";

/**
 * Creates a test cluster's `stop` and its disposal. Both throw the cluster's failure, but the disposal only if no call
 * has: `await using` wraps two errors in a SuppressedError, of which some test runners print neither.
 * @param cluster its peers' `start` is wrapped, since it rejects with the error of a crash that also fails the cluster.
 * @param close stops the cluster, and resolves when the watch has seen all events. It is called once.
 */
export function clusterEnding(
  watch: ClusterWatch,
  cluster: { readonly peers: readonly Peer[] },
  close: () => Promise<void>,
) {
  const failedStarts = new Set<string>();
  const wrapped = new WeakSet<Peer>();
  const wrapStarts = () => {
    for (const peer of cluster.peers.filter((one) => !wrapped.has(one))) {
      wrapped.add(peer);
      const start = peer.start.bind(peer);
      peer.start = () =>
        start().catch((error: unknown) => {
          failedStarts.add(messageOf(error));
          throw error;
        });
    }
  };
  wrapStarts();
  watch.onEvent = ({ type }) => type === "membership" && wrapStarts();
  const finish = async () => {
    await watch.settle();
    await close();
    // The peers have reported more while they stopped.
    const unexplained = watch.log.unexplained();
    if (unexplained !== undefined) watch.fail(new LabError(unexplained));
  };
  let closed: Promise<void> | undefined;
  const end = () => (closed ??= finish());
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
