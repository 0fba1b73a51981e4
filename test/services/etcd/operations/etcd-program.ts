/** The real etcd, from the PATH. */
export const ETCD = "etcd";

/** On some processors, such as ARM, etcd starts only with this variable. */
export const ETCD_VARIABLES = { ETCD_UNSUPPORTED_ARCH: process.arch };
