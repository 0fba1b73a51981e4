import { RaftError } from "../../../base/errors/errors.ts";
import { keptOutside } from "../../../encoding/classes/static-classes.ts";
import { SINGLETON } from "../common/object-names.ts";
import type { ObjectClass } from "./class-definition.ts";
import { readHistorySetting, staticHistoryOf } from "./history-setting.ts";
import { mistakeOfGetter, mistakesOfIndexes } from "./mistakes.ts";
import { declaresIndexes, doubtfulStatics, ignoredStatics } from "./statics.ts";

/**
 * @param className the name under which it is stored.
 * @throws RaftError `ERR_MACHINE_MODULE` with all declarations of the class that would have no effect.
 */
export function checkDeclarations(className: string, loaded: ObjectClass): void {
  const problems = [...ignoredStatics(loaded), ...(className === SINGLETON ? onlyForOpen(loaded) : [])];
  const mistakes = [...problems.map(named(className, loaded)), ...mistakesOfIndexes(className, loaded)];
  const ofGetter = mistakeOfGetter(className, loaded.sample ?? {}, loaded);
  if (ofGetter !== undefined) mistakes.push(ofGetter);
  if (mistakes.length > 0) throw new RaftError("ERR_MACHINE_MODULE", mistakes.join("\n"));
}

/** The warnings about what may be a mistake, but is common in correct classes too. */
export function doubtsOf(className: string, loaded: ObjectClass): string[] {
  const outside = [...loaded.classes.contents].flatMap(([name, where]) =>
    where === "maybe outside" ? [keptOutside(name)] : [],
  );
  return [...doubtfulStatics(loaded), ...outside].map(named(className, loaded));
}

function onlyForOpen({ Class }: ObjectClass): string[] {
  const names = [
    ...(declaresIndexes(Reflect.get(Class, "indexes")) ? ["indexes"] : []),
    ...(readHistorySetting(staticHistoryOf(Class)) ? ["history"] : []),
  ];
  return names.map(
    (name) =>
      `\`static ${name}\` has no effect with replicate(); remove it, or use open(). ` +
      `If the class serves both, replicate a subclass with \`static ${name} = undefined\``,
  );
}

function named(className: string, { name }: ObjectClass): (problem: string) => string {
  return (problem) => `${className || name}: ${problem}`;
}
