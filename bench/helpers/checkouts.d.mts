export function buildOf(checkout: string): Promise<string>;
export function entryPointsOf(folders: readonly string[]): Promise<string[]>;
