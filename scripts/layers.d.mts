export function componentOf(path: string): string;
