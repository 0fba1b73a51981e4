/** The warning of a cluster or a host whose stop has not stored the snapshot that was due. */
export function stopWarning(why: string): string {
  return (
    `stop() goes on without its snapshot: ${why}. No command is lost, but the next start must be able to apply those ` +
    "in the log. If it takes an edit of the state machine to cure this, pass checkReplay: false to that start"
  );
}
