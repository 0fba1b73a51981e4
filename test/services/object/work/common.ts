export { Patient } from "./fixtures/patient.ts";

export const HOUR_MS = 3_600_000;
export const ONCE = { retry: { attempts: 1 } };
export const PATIENT = { timeout: 60_000, interval: 5 };
export const QUIET = { logger: { debug() {}, info() {}, warn() {}, error() {} } };

export function numbers(length: number): number[] {
  return Array.from({ length }, (_, at) => at);
}

export function unavailable(): never {
  throw Object.assign(new Error("answered 503"), { code: "EDOWN" });
}
