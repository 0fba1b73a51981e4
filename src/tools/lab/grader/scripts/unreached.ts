/** Ends a script without a verdict: the peer did something legal, such as an election, that spoils its situation. */
export class Unreached extends Error {}
