/** The functions that settle a call. */
export interface Outcome<Value> {
  resolve(value: Value): void;
  reject(error: unknown): void;
}
