import { compiled } from "./compiled.ts";

/** Replaces test/soak/apps/program.ts in tests. */
export function appFile(name: string): string {
  return compiled(`test/soak/apps/${name}.ts`);
}
