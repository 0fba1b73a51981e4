export function compile(project: string, outDir: string): Promise<void>;
export function trim(dist: string): Promise<void>;
export function bundle(dist: string): Promise<void>;
