/*
 * Other code may give a replayed command a result of another shape, or another error. But the command must succeed or
 * throw as it did, since its client has acted on that. These are the words of all checks of that rule.
 */

/** The way out in `simulate`. */
export const KEEP_OUTCOME =
  "A replayed command may have a result of another shape, but must succeed or throw as it did. Keep the old rules in " +
  "apply() if context.version is the old one, and check that restore() reads all of the old state. Or remove " +
  "appliesSince, so that only the old machine applies its commands.";

/** The ways out in a test cluster. */
export const KEEP_OR_ACCEPT_OUTCOME = `${KEEP_OUTCOME} If the change is intended, pass checkReplay: false to redeploy.`;
