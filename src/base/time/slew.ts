/**
 * The largest fraction by which the log's time runs slower or faster than the monotonic clock while it converges on the
 * wall clock. If that is set back a minute, the log's time runs at 90 % for ten minutes.
 */
export const MAX_SLEW = 0.1;
