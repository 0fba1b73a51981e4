// The modes with which files and folders that hold a user's data are created. The umask narrows them further. A mode that
// exists is never changed.

/** For a backup, an export or a recording. */
export const PRIVATE_FILE = 0o600;
/** For a cluster's directory, an archive, and the missing folders above them. */
export const PRIVATE_FOLDER = 0o700;

const STICKY = 0o1000;

/**
 * The mode of a folder inside a cluster's directory or an archive, given the mode of that. It is private unless the directory
 * was made for others: they may write there, or its group has access that everyone else lacks. The mode 755 says nothing,
 * since the usual umask gives it to every folder.
 */
export function modeInside(directory: number): number {
  const [group, others] = [(directory >> 3) & 0o7, directory & 0o7];
  if (others & 0o2) return directory & STICKY ? PRIVATE_FOLDER : 0o777;
  const isForGroup = group & 0o2 || group & ~others;
  return isForGroup ? PRIVATE_FOLDER | (group << 3) : PRIVATE_FOLDER;
}
