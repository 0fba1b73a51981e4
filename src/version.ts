/**
 * The version of this package. It is duplicated here because a bundle lacks flotilla's package.json. A test compares
 * the two.
 */
export const VERSION = "0.5.0";
