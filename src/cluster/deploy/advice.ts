// The ways out of a refused deploy, for the errors of all checks.

export const IN_DEVELOPMENT = "If the data is only from development, you can simply delete it";

/** For commands that keep their meaning under changed code of the same version. */
export const ACCEPT_NEW_CODE =
  "If the old commands keep their meaning, start once with checkReplay: false, or raise version and keep appliesSince " +
  "at the old version";

/** For commands that other code of the same version has accepted. */
export const OTHER_CODE_ADVICE =
  `${ACCEPT_NEW_CODE}. Otherwise start the previous code, and end it with stop(), which leaves nothing to replay ` +
  "(with snapshotEvery: 0, call snapshot() first). A server should call stop() on SIGINT and SIGTERM, also under node --watch";

/** For a state that a higher version of the state machine has written. */
export const FOR_NEWER_STATE =
  "run the state machine and the release that wrote it, or a later one. To go back, restore a backup or the archive from before its deploy";
