import { pathsOf } from "./test-files.ts";

/**
 * The test files that run on the files that users get, in new threads and without the code cache, since they depend on
 * how and when threads and processes load. A cluster costs them six times the CPU time, so a file joins only by a decision.
 */
export const PUBLISHED: readonly string[] = pathsOf({
  // Kills. A file with one such case among others starts that case's program with `published` instead.
  "": "booking-deploy.slow booking-example.slow",
  actors: "exit.slow supervision/members/killed-changes.slow",
  "cluster/backup": "killed.slow killed-app.slow",
  "cluster/deploy/kept": "power-loss.slow",
  "cluster/directory": "lost-directory.slow temporary-folders.slow",
  "services/object": "changed-class.slow upgrade/legacy/killed-upgrade.slow purge/kills.slow",
  operator: "operator.slow",
  soak: "kills/run-killed",
  storage: "kill.slow power-losses.slow",
  "storage/inspection": "reader-pid reading-child",
  "storage/lock": "directory-lock.slow liveness-socket lock-renewer.slow",
  // Packaging. The other tests in that folder use only a project that has the published files installed.
  built: "published",
  package: "flags.slow launchers.slow loading.slow package.slow",
  // `attach` and the archive, also with kills.
  "actors/attach": "processes.slow",
  "cluster/archive": "first-base.slow kills.slow",
});
