import { cp, mkdir, mkdtemp, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { publishedUrl } from "../built/compiled.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** A project that has flotilla installed. */
export interface Project extends AsyncDisposable {
  readonly folder: string;
  write(name: string, text: string): Promise<void>;
}

/**
 * Creates a project with the flotilla that was built for the tests, and links to all other packages.
 * @param name the name of its folder.
 * @param copied packages that are copied and not linked, since Node loads a linked package from its real path.
 */
export async function makeProject(name = "app", copied: readonly string[] = []): Promise<Project> {
  const temporary = await mkdtemp(join(tmpdir(), "flotilla-project-"));
  const folder = join(temporary, name);
  const modules = join(folder, "node_modules");
  await mkdir(join(modules, "flotilla"), { recursive: true });
  await cp(join(ROOT, "package.json"), join(modules, "flotilla/package.json"));
  await cp(new URL("src", publishedUrl()), join(modules, "flotilla/dist"), { recursive: true });
  for (const entry of await readdir(join(ROOT, "node_modules"))) {
    const [from, to] = [join(ROOT, "node_modules", entry), join(modules, entry)];
    await (copied.includes(entry) ? cp(from, to, { recursive: true }) : symlink(from, to));
  }
  const write = (file: string, text: string) => writeFile(join(folder, file), text);
  await write("package.json", JSON.stringify({ type: "module" }));
  return { folder, write, [Symbol.asyncDispose]: () => rm(temporary, { recursive: true, force: true }) };
}
