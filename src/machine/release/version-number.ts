/** A declared or stored version, as the log records it. A value that is no number counts as 0. */
export function versionNumber(version: unknown): number {
  return Number.isFinite(Number(version)) ? Number(version) : 0;
}
