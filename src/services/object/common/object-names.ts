/** The name of the object of `replicate`, and of its class. Any other object is named by {@link nameOf}. */
export const SINGLETON = "";

/** The name of an object in the store. A class name contains no slash, and an id no NUL. */
export function nameOf(className: string, id: string): string {
  return className === SINGLETON ? SINGLETON : `${className}/${id}`;
}

export function classIn(object: string): string {
  return object.slice(0, Math.max(0, object.indexOf("/")));
}

export function idIn(object: string): string {
  return object.slice(object.indexOf("/") + 1);
}

/** The prefix of the class name of a queue's pseudo-object. No identifier begins with it. */
export const QUEUE_MARK = "#";

export function queueObject(queue: string): string {
  return `${QUEUE_MARK}${queue}/`;
}

export function queueIn(object: string): string {
  return object.slice(QUEUE_MARK.length, -1);
}

/** Such as "Invoice.collect", or the method alone for the object of `replicate`. */
export function methodName(object: string, method: string): string {
  return object === SINGLETON ? method : `${classIn(object)}.${method}`;
}
