/** The `calls` of a replica that a check runs, which nothing supervises. */
export const NO_CALLS = { enter: () => {}, leave: () => {} };
