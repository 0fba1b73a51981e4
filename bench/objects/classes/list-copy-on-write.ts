import List from "./list.ts";

/** For builds that freeze stored values. */
export default class CopyOnWriteList extends List {
  override push(value: unknown): number {
    this.append([value]);
    return this.values.length;
  }
}
