import { RaftError } from "../../../base/errors/errors.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import { isSameIndex } from "../classes/index-definition.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { findIndex } from "../store/indexes/indexes.ts";
import { HEAD, type Head } from "../store/protocol.ts";
import { probe } from "./queries.ts";
import { askIndex } from "./upkeep.ts";

/** The stored or declared indexes of these classes that this process cannot query. @throws the errors of `Session`. */
export async function unavailableIndexes(host: FeatureHost, classes: Iterable<string>, options: QueryOptions) {
  const { indexes = [] } = await ask<Head>(host.session, HEAD, options);
  const found: { className: string; name: string; error: RaftError; isBuilding: boolean }[] = [];
  for (const className of classes) {
    const declared = host.descriptions.get(className)?.indexes ?? [];
    const stored = indexes.filter((index) => index.class === className && index.phase !== "dropping");
    for (const [name, expected] of new Map([...stored, ...declared].map((index) => [index.name, index]))) {
      const index = findIndex(stored, className, name);
      if (index?.phase === "ready" && index.problems === 0 && isSameIndex(index, expected)) continue;
      await probe(askIndex(host, options, 0), className, name).catch((cause: RaftError) => {
        const error = cause.code === "ERR_INVALID_OPTION" ? dropped(className, name) : cause;
        if (error.code !== "ERR_INDEX_UNAVAILABLE") throw error;
        found.push({ className, name, error, isBuilding: index?.phase === "building" });
      });
    }
  }
  return found;
}

function dropped(className: string, name: string): RaftError {
  const advice = "remove it from the class, or restart this process to build it again";
  return new RaftError("ERR_INDEX_UNAVAILABLE", `the index ${name} of ${className} was dropped: ${advice}`);
}
