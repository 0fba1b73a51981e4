import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/**
 * The test files that take longest. `npm test` leaves them out. A full run starts with them, so that none is left
 * running alone at the end. The lab's tests mostly wait and have strict time limits, so they are spread out.
 */
export const SLOW: readonly string[] = [
  "test/compatibility/stored.test.ts",
  "test/compatibility/states.test.ts",
  "test/package/package.test.ts",
  "test/lab/snapshots.test.ts",
  "test/actors/supervision/verification.test.ts",
  "test/cli/bench/benches.test.ts",
  "test/actors/backup.test.ts",
  "test/lab/persistence.test.ts",
  "test/examples.test.ts",
  "test/actors/supervisor.test.ts",
  "test/actors/exit.test.ts",
  "test/testing/simulator/simulate.test.ts",
  "test/hosts/engines.test.ts",
  "test/lab/agreement.test.ts",
  "test/storage/conformance.test.ts",
  "test/storage/value-files.test.ts",
  "test/storage/kill.test.ts",
  "test/lab/elections.test.ts",
  "test/actors/failing-write.test.ts",
  "test/actors/client/session.test.ts",
  "test/kv/chaos.test.ts",
  "test/page/in-browser.test.ts",
  "test/object/upgrade.test.ts",
  "test/hosts/members.test.ts",
  "test/hosts/quota.test.ts",
  "test/lab/key-value.test.ts",
  "test/testing/cluster.test.ts",
  "test/actors/stuck.test.ts",
  "test/testing/recorded-cluster.test.ts",
  "test/package/launch.test.ts",
  "test/actors/full-disk.test.ts",
  "test/lab/rsm.test.ts",
  "test/cli/backup.test.ts",
  "test/actors/directory/lock-keeper.test.ts",
  "test/cli/lab.test.ts",
  "test/cli/inspect.test.ts",
  "test/actors/refused-files.test.ts",
  "test/actors/directory/directory-lock.test.ts",
  "test/actors/power-losses.test.ts",
  "test/raft/log.test.ts",
  "test/object/changed-class.test.ts",
  "test/object/on-hosts.test.ts",
  "test/etcd/faults.test.ts",
  "test/etcd/import.test.ts",
  "test/etcd/differential.test.ts",
  "test/etcd/transport/heap.test.ts",
  "test/hosts/move-back.test.ts",
  "test/hosts/outage.test.ts",
  "test/hosts/move.test.ts",
  "test/object/deploy.test.ts",
  "test/kv/client.test.ts",
  "test/actors/crash-loop.test.ts",
  "test/hosts/crash.test.ts",
  "test/fake-timers.test.ts",
  "test/compatibility/programs.test.ts",
  "test/compatibility/commands.test.ts",
  "test/package/from-git.test.ts",
  "test/package/bundle.test.ts",
  "test/actors/backup/rebuild.test.ts",
  "test/actors/lifecycle-directory.test.ts",
  "test/actors/lost-directory.test.ts",
  "test/actors/snapshot-crashes.test.ts",
  "test/actors/durable-map.test.ts",
  "test/storage/inspect.test.ts",
  "test/storage/lmdb.test.ts",
  "test/kv/map/key-value.test.ts",
  "test/cli/demo.test.ts",
  "test/cli/main.test.ts",
  "test/cli/bench/load-thread.test.ts",
  "test/actors/bad-input.test.ts",
  "test/kv/map/change-history.test.ts",
  "test/etcd/large.test.ts",
  "test/hosts/move-timeout.test.ts",
  "test/actors/reads.test.ts",
  "test/object/simulate.test.ts",
  "test/actors/lifecycle.test.ts",
  "test/hosts/snapshot.test.ts",
  "test/etcd/snapshot.test.ts",
  "test/cli/etcd.test.ts",
  "test/object/plain-instance.test.ts",
  "test/etcd/maintenance.test.ts",
  "test/etcd/permissions.test.ts",
  "test/testing/linearizability/twin.test.ts",
  "test/object/caller.test.ts",
  "test/testing/simulator/rare-crashes.test.ts",
  "test/actors/directory/file-watchers.test.ts",
];

/** Runs the slow files first, and the others in vitest's order. */
export class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId, project }: TestSpecification) => {
      const at = SLOW.indexOf(relative(project.config.root, moduleId));
      return at < 0 ? SLOW.length : at;
    };
    const rest = await super.sort(files);
    return rest.toSorted((one, other) => rank(one) - rank(other));
  }
}
