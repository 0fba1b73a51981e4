export const PACKAGE: string;
export const BUILD: string;
export function importBuilt<Module>(path: string): Promise<Module>;
