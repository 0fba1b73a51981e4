/** What the worker uses of workerd's built-in module. */
declare module "cloudflare:workers" {
  export class DurableObject {
    protected ctx: {
      storage: { kv: { get<Value>(key: string): Value | undefined; put(key: string, value: unknown): void } };
    };
  }
}
