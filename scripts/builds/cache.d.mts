interface Reservation {
  /** The build's folder, which stays at least until this process ends. */
  readonly folder: string;
  /** Makes the build. Absent if the folder already has it. */
  readonly make?: () => Promise<void>;
}

export function reserveBuild(
  cache: string,
  hashInputs: () => string,
  build: (folder: string) => Promise<void>,
  hashOutput?: (folder: string) => string,
): Reservation;

export function ensureBuild(...args: Parameters<typeof reserveBuild>): Promise<string>;
