type Rewording = readonly [library: string | RegExp, command: string];

const PEERS: Rewording = [/^peers(\[\d+\])?:/, "--peers:"];
const AT: Rewording = [/^at:/, "--at:"];
const ETCD_CLIENT: readonly Rewording[] = [
  [/^etcd\.hosts(\[\d+\])?:/, "--etcd:"],
  [/^etcd\.prefix:/, "--prefix:"],
  [/^etcd\.auth\.username:/, "--user:"],
  [/^etcd\.credentials(\.\w+)?:/, "--cacert, --cert or --key:"],
];

/** The library's errors name options and functions. These commands have flags in their place. */
const REWORDINGS: Readonly<Record<string, readonly Rewording[]>> = {
  backup: ETCD_CLIENT,
  move: [PEERS, ...ETCD_CLIENT],
  restore: [PEERS, AT],
  objects: [PEERS, AT],
  etcd: [
    [/^(peers|directories|cors)(\[\d+\])?:/, "--$1:"],
    [/^directory:/, "--data-dir:"],
    [/^metricsUrls:/, "--listen-metrics-urls:"],
    ["the option directories", "--directories"],
    ["call replacePeer with an empty directory. If the other peers are no majority, ", ""],
    ["start the peer with start()", "run this command again"],
  ],
};

/** A message of the library, in the terms of a subcommand. */
export function withFlags(command: string, message: string): string {
  const rewordings = Object.hasOwn(REWORDINGS, command) ? REWORDINGS[command] : undefined;
  return (rewordings ?? []).reduce((text, [library, flag]) => text.replace(library, flag), message);
}
