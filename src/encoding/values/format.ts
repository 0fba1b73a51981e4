/*
 * Values are stored and sent as JSON. What JSON cannot express is an object whose field `$` names its kind:
 *
 *     {"$":"undefined"}
 *     {"$":"number","of":"NaN"}                        also "Infinity", "-Infinity" and "-0"
 *     {"$":"bigint","of":"12"}
 *     {"$":"ref","of":7}                               an object that is encoded elsewhere, under this id
 *     {"$":"Object","of":{...}}                        a plain object that has a field `$`, or a lock
 *     {"$":"dictionary","of":{...}}                    an object without a prototype
 *     {"$":"instance","class":"Money","of":{...}}
 *     {"$":"Array","of":[...]}                         an array that has a lock
 *     {"$":"sparse","length":9,"of":{...}}             an array with holes or named properties
 *     {"$":"Map","of":[[key,value],...]}
 *     {"$":"Set","of":[...]}
 *     {"$":"Date","of":1700000000000}                  null for an invalid date
 *     {"$":"bytes","class":"Uint32Array","of":"AQI="}  a typed array or a Buffer, in base64
 *
 * An instance of a class with `encode` and `decode` holds the result of `encode` as a text of copy.ts:
 *
 *     {"$":"instance","class":"Decimal (encoded)","of":{"encoded":"[\"1.5\"]"}}
 *
 * To code without that codec this is an instance of an unlisted class, which it keeps unchanged. A text cannot refer to
 * other objects, so the instance is complete as soon as it exists.
 *
 * An object that is frozen, sealed or not extensible has the name of the function that made it so in `lock`.
 */

/** A value as `JSON.parse` returns it. */
export type Json = unknown;

/** The function of `Object` that has restricted an object. */
export type Lock = "freeze" | "seal" | "preventExtensions";

/** A value that JSON cannot express. */
export interface Tagged {
  readonly $: string;
  readonly of?: Json;
  readonly class?: string;
  readonly length?: number;
  readonly lock?: Lock;
}

/** Ends the stored name of a class with a codec. */
export const ENCODED = " (encoded)";

export function isTagged(json: object): json is Tagged {
  return Object.hasOwn(json, "$");
}

/** Whether this encodes a value that is not an object. */
export function isPrimitive(json: Json): boolean {
  if (typeof json !== "object" || json === null) return true;
  return isTagged(json) && (json.$ === "undefined" || json.$ === "number" || json.$ === "bigint");
}
