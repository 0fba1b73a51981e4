export const LAYERS: Readonly<Record<string, readonly string[]>>;
export function componentOf(path: string): string;
