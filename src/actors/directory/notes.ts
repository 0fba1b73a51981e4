/**
 * The names of the notes: small files beside `cluster.json`, which each directory has, and without which the cluster
 * still opens. They are dotfiles, so that file watchers ignore them.
 */
export const NOTE_NAMES = [".marks"] as const;
export type NoteName = (typeof NOTE_NAMES)[number];
