import { existsSync, lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Random } from "../../../src/base/random.ts";
import type { LaggingOptions } from "../apps/lagging-app.ts";
import { copyTree } from "../apps/lagging-cluster.ts";

const BLOCK_BYTES = 4_096;

/** A cluster as it was left, which is copied for each case. */
export interface Template extends Pick<LaggingOptions, "layout" | "end" | "durable" | "older"> {
  readonly path: string;
}

/** One kind of damage to one file or folder of each victim. */
export interface Case {
  readonly template: Template;
  /** `shared` stands for the files of a `directory` that belong to no peer. */
  readonly victims: "leader" | "follower" | "both" | "shared";
  /** The file or folder, without what differs between peers and between runs. */
  readonly name: string;
  readonly isFolder: boolean;
  readonly damage: string;
  /** Damages a copy of the template. */
  apply(root: string, random: Random): void;
}

/** The changes to a file's content. Most files are preallocated, so these aim at the bytes that are not zero. */
const EDITS: Readonly<Record<string, (bytes: Buffer, random: Random) => Buffer>> = {
  emptied: (bytes) => bytes.subarray(0, 0),
  truncated: (bytes, random) => bytes.subarray(0, usedByte(bytes, random)),
  "a block zeroed": (bytes, random) => zeroBlock(bytes, usedByte(bytes, random)),
  "its end zeroed": (bytes) => zeroBlock(bytes, Math.max(0, bytes.findLastIndex(Boolean))),
  "a bit flipped": (bytes, random) => {
    const at = usedByte(bytes, random);
    return bytes.fill((bytes[at] ?? 0) ^ (1 << below(8, random)), at, at + 1);
  },
};

function usedByte(bytes: Buffer, random: Random): number {
  const used: number[] = [];
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) used.push(at);
  return used[below(used.length, random)] ?? below(bytes.length, random);
}

function below(limit: number, random: Random): number {
  return Math.floor(random() * limit);
}

function zeroBlock(bytes: Buffer, at: number): Buffer {
  const from = at - (at % BLOCK_BYTES);
  return bytes.fill(0, from, Math.min(bytes.length, from + BLOCK_BYTES));
}

/** All cases for the files and folders that are found in the template. */
export function casesOf(template: Template): Case[] {
  const groups = new Map<string, Partial<Record<Case["victims"], string[]>>>();
  for (const path of readdirSync(template.path, { recursive: true, encoding: "utf8" }).sort()) {
    const owner = /\bp\d\b/.exec(path)?.[0];
    if (owner === "p3") continue;
    const name = path.replace(/\bp\d\b/g, "pN").replace(/\.lock-.*/, ".lock-*");
    const group = groups.get(name) ?? {};
    groups.set(name, group);
    const sets =
      owner === undefined ? (["shared"] as const) : ([owner === "p1" ? "leader" : "follower", "both"] as const);
    for (const victims of sets) group[victims] = [...(group[victims] ?? []), path];
  }
  return [...groups].flatMap(([name, group]) =>
    Object.entries(group).flatMap(([victims, paths]) => {
      const isFolder = paths.every((path) => lstatSync(join(template.path, path)).isDirectory());
      return damagesOf(template, paths, isFolder).map(([damage, change]): Case => {
        const apply = (root: string, random: Random) => {
          for (const path of paths) change(join(root, path), path, random);
        };
        return { template, victims: victims as Case["victims"], name, isFolder, damage, apply };
      });
    }),
  );
}

/** @param target the full path in the copy. @param path the same, relative to the cluster's root. */
type Change = (target: string, path: string, random: Random) => void;

/** The damages that change all of these paths. */
function damagesOf(template: Template, paths: readonly string[], isFolder: boolean): [string, Change][] {
  const damages: [string, Change][] = [];
  const stats = paths.map((path) => lstatSync(join(template.path, path)));
  // A peer's whole directory that is missing is absent rather than damaged: it may come back, and is not repaired.
  if (!paths.some((path) => /^of-p\d$/.test(path))) {
    damages.push(["deleted", (target) => rmSync(target, { recursive: true })]);
  }
  if (stats.every((stat) => stat.isFile() && stat.size > 0)) {
    for (const [name, edit] of Object.entries(EDITS)) {
      damages.push([name, (target, _, random) => writeFileSync(target, edit(readFileSync(target), random))]);
    }
  }
  if (stats.some((stat) => stat.isSocket())) return damages;
  template.older.forEach((older, nth) => {
    const differs = (path: string) =>
      existsSync(join(older, path)) &&
      (isFolder || !readFileSync(join(older, path)).equals(readFileSync(join(template.path, path))));
    const putBack: Change = (target, path) => {
      rmSync(target, { recursive: true });
      if (isFolder) copyTree(join(older, path), target);
      else writeFileSync(target, readFileSync(join(older, path)));
    };
    if (paths.every(differs)) damages.push([`older, from ${nth === 0 ? "the previous" : "the same"} run`, putBack]);
  });
  return damages;
}
