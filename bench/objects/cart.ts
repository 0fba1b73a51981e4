export interface Cart {
  lines: { item: string; cents: number }[];
  total: number;
}

const MAX_LINES = 10;

export function emptyCart(): Cart {
  return { lines: [], total: 0 };
}

export function fullCart(): Cart {
  const lines = Array.from({ length: MAX_LINES }, (_, at) => ({ item: `item ${at}`, cents: 199 }));
  return { lines, total: 199 * MAX_LINES };
}

/** Adds a line in place. A full cart drops its oldest line. @returns the new total. */
export function addLine(cart: Cart, item: string, cents: number): number {
  if (cart.lines.length === MAX_LINES) cart.lines.shift();
  cart.lines.push({ item, cents });
  cart.total += cents;
  return cart.total;
}
