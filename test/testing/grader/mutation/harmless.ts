export const HARMLESS: Record<string, Record<string, readonly string[]>> = {};
