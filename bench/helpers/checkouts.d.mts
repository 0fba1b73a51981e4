export function checkDist(checkout: string): Promise<void>;
export function buildOf(checkout: string): Promise<string>;
export function entryPointsOf(folders: readonly string[]): Promise<string[]>;
