/** A point of the ring's drawing. */
export interface Point {
  readonly x: number;
  readonly y: number;
}

/** Where the peers are. */
export interface Layout {
  readonly width: number;
  readonly height: number;
  /** The size of a peer's card. */
  readonly card: { readonly width: number; readonly height: number };
  /** Whether a card is large enough to show the peer's term, vote and log. */
  readonly hasDetails: boolean;
  /** The centres of the cards, clockwise from the top. */
  readonly places: readonly Point[];
}

/** Clusters with more peers than this get small cards. */
const MAX_LARGE = 7;

/** Places the peers in a ring. @param isNarrow whether the page is phone-sized. */
export function layoutOf(count: number, isNarrow: boolean): Layout {
  const hasDetails = count <= MAX_LARGE;
  const [width, height] = isNarrow ? [420, count > 3 ? 500 : 400] : [860, 440];
  const large = isNarrow ? { width: 134, height: 86 } : { width: 172, height: 92 };
  const small = { width: count > 20 ? 34 : 84, height: count > 20 ? 20 : 40 };
  const card = hasDetails ? large : small;
  const angles = Array.from({ length: count }, (_, at) => (2 * Math.PI * at) / count - Math.PI / 2);
  const across = spread(angles.map(Math.cos), card.width / 2 + 12, width - card.width / 2 - 12);
  const down = spread(angles.map(Math.sin), card.height / 2 + 12, height - card.height / 2 - 8);
  const places = angles.map((_, at) => ({ x: across[at] ?? 0, y: down[at] ?? 0 }));
  return { width, height, card, hasDetails, places };
}

/** Scales values to the range from `from` to `to`. If all are equal, they are centred. */
function spread(values: readonly number[], from: number, to: number): number[] {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  if (high - low < 1e-9) return values.map(() => (from + to) / 2);
  return values.map((value) => from + ((value - low) / (high - low)) * (to - from));
}

/** The line from one card to another. It is offset from the opposite direction's line, and stops short of the cards. */
export function lineBetween(from: Point, to: Point, { card }: Pick<Layout, "card">): readonly [Point, Point] {
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
  const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length];
  const aside = Math.min(8, card.height / 6);
  const reach = Math.min(
    (card.width / 2 + 8) / Math.max(Math.abs(dx), 1e-6),
    (card.height / 2 + 8) / Math.max(Math.abs(dy), 1e-6),
  );
  const at = (distance: number) => ({
    x: from.x + dx * distance - dy * aside,
    y: from.y + dy * distance + dx * aside,
  });
  return [at(reach), at(length - reach)];
}

/** Whether a point is to the left of the line from `begin` to `end`. */
export function isLeftOf(point: Point, begin: Point, end: Point): boolean {
  return (end.x - begin.x) * (point.y - begin.y) - (end.y - begin.y) * (point.x - begin.x) > 0;
}
