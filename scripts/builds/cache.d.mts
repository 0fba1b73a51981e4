export function ensureBuild(
  cache: string,
  hashInputs: () => string,
  build: (folder: string) => Promise<void>,
  hashOutput?: (folder: string) => string,
): Promise<string>;
