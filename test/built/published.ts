import { pathsOf } from "./test-files.ts";

/**
 * The test files that run on the files that users get, in new threads and without the code cache, since they depend on
 * how and when threads and processes load. A cluster costs them six times the CPU time, so a file joins only by a decision.
 */
export const PUBLISHED: readonly string[] = pathsOf({
  // Kills. A file with one such case among others starts that case's program with `published` instead.
  "": "booking-deploy.slow booking-example.slow",
  actors: "exit.slow supervision/killed-changes.slow",
  backup: "killed.slow killed-app.slow",
  directory: "lost-directory.slow temporary-folders.slow",
  object: "changed-class.slow legacy/killed-upgrade.slow purge/kills.slow",
  operator: "operator.slow",
  soak: "kills/run-killed",
  storage: "directory-lock.slow kill.slow liveness-socket lock-renewer.slow power-losses.slow reader-pid reading-child",
  // Packaging. The other tests in that folder use only a project that has the published files installed.
  built: "published",
  package: "flags.slow launchers.slow loading.slow package.slow",
  // `attach` and the archive, also with kills.
  "actors/attach": "processes.slow",
  archive: "first-base.slow kills.slow",
});
