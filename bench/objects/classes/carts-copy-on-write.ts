import { emptyCart, MAX_LINES } from "../cart.ts";
import Carts from "./carts.ts";

/** For builds that freeze stored values. */
export default class CopyOnWriteCarts extends Carts {
  override add(id: string, item: string, cents: number): number {
    const { lines, total } = this.carts.get(id) ?? emptyCart();
    this.carts.set(id, { lines: [...lines.slice(1 - MAX_LINES), { item, cents }], total: total + cents });
    return total + cents;
  }
}
