/** What takes the place of etcd's flags in `quorate serve`. The first pattern that matches counts. */
const COUNTERPARTS: readonly (readonly [flags: RegExp, advice: string])[] = [
  [/^name$/, "use --id, a number"],
  [/^data-dir$/, "use --data, with an empty folder. To bring the keys in, run: quorate etcd import"],
  [/^listen-client-(?:http-)?urls$/, "use --etcd HOST:PORT"],
  [/^advertise-client-urls$/, "use --etcd-url"],
  [/^listen-peer-urls$/, "use --listen HOST:PORT"],
  [/^initial-cluster-token$/, "use --cluster"],
  [/^initial-cluster-state$/, "use --join for a node that joins an existing cluster"],
  [/^(?:initial-cluster|initial-advertise-peer-urls|discovery.*)$/, "use --peers 1=HOST:PORT,2=HOST:PORT,…"],
  [/^cert-file$/, "use --etcd-cert"],
  [/^key-file$/, "use --etcd-key"],
  [/^(?:trusted-ca-file|client-cert-auth)$/, "use --etcd-ca FILE"],
  [/^(?:peer-.+|auto-tls)$/, "use --tls, with a folder of: quorate certs"],
  [/^(?:auth-token.*|bcrypt-cost)$/, "use --tokens, with the file of: quorate token"],
  [/^cors$/, "use --origins"],
  [/^config-file$/, "use --config, with a JSON file"],
  [/^heartbeat-interval$/, "use --election-timeout; heartbeats follow from it"],
  [/^snapshot-count$/, "use --limit checkpointEntries=N"],
  [/^(?:listen-metrics-urls|metrics)$/, "the main port always has /metrics, and --etcd has /livez and /readyz"],
  [/^force-new-cluster$/, "run quorate snapshot save --data FOLDER, and then quorate snapshot restore"],
  [/^(?:logger|log-outputs|log-format|debug)$/, "the log goes to standard error; use --log-level"],
  [/^auto-compaction-.+$/, "leave it out: the history is compacted by itself"],
  [/^(?:quota-backend-bytes|max-request-bytes|max-txn-ops)$/, "leave it out: these limits are fixed"],
  [
    /^(?:wal-dir|max-snapshots|max-wals|enable-v2|pre-vote|strict-reconfig-check|feature-gates|watch-progress-notify-interval|(?:backend|grpc-keepalive|experimental)-.+)$/,
    "leave it out: it has no counterpart",
  ],
];

/** Returns what to do instead of the unknown option in a message of commander; null if that is no flag of etcd. */
export function explainEtcdFlag(message: string): string | null {
  const name = /^unknown option '--([\w-]+)/.exec(message)?.[1];
  const advice = name === undefined ? undefined : COUNTERPARTS.find(([flags]) => flags.test(name))?.[1];
  return advice === undefined ? null : `--${name} is a flag of etcd: ${advice}`;
}
