/** A refusal, whose message is for the user. */
export class HttpError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

const STATUS_BY_CODE: Readonly<Record<string, number>> = {
  ERR_INVALID_OPTION: 400,
  ERR_LIMIT_EXCEEDED: 400,
  ERR_INVALID_COMMAND: 400,
  ERR_READ_ONLY: 403,
  ERR_NO_OBJECT: 404,
  ERR_DUPLICATE_KEY: 409,
  ERR_IDEMPOTENCY_CONFLICT: 409,
  ERR_PATCH_CONFLICT: 409,
  ERR_HAS_TASKS: 409,
};

/** The code of a RaftError, which may belong to another copy of flotilla. */
export function codeOf(error: unknown): string | undefined {
  return error instanceof Error && error.name === "RaftError" && "code" in error ? String(error.code) : undefined;
}

export function statusOf(error: unknown): number {
  if (error instanceof HttpError) return error.status;
  const code = codeOf(error);
  return code === undefined ? 500 : (STATUS_BY_CODE[code] ?? 503);
}
