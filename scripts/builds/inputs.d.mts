export const ROOT: string;
export const SOURCES: readonly string[];
export function hashOf(root: string, paths: readonly string[], salt?: string): string;
