/** Options of `connect`. */
export interface ConnectOptions {
  /**
   * Addresses of any replicas, at least one, each as `host:port`, `ws://host:port` or, behind a
   * proxy, `wss://host/path`. The client learns the other addresses from the first replica that
   * answers.
   */
  readonly endpoints: readonly string[];
  /**
   * Name of the cluster. Replicas of any other cluster are refused. By default, any cluster is
   * accepted.
   */
  readonly cluster?: string;
  /**
   * If the client disappears, the cluster ends its session after this many milliseconds. The
   * client's locks and ephemeral keys are then released. The default is 10,000.
   */
  readonly sessionTtlMs?: number;
  /**
   * Time limit in milliseconds of each call that passes no `timeoutMs`, including the wait for a lock. 0 means no limit.
   * Watches use it only to wait out an overload. The default is 10,000, and 30,000 for calls to actors.
   */
  readonly defaultTimeoutMs?: number;
  /**
   * Whether the client sends all requests to one node, which passes them on to the leader. Set this
   * if the client cannot reach every node, for example because it connects through a forwarded
   * port. If this is false, the client connects to the leader itself, which is faster. The default
   * is true in browsers and with `staysAtEndpoints`, and false elsewhere.
   * In a cluster over several sites, stale reads may still go to a nearer one of `endpoints`.
   */
  readonly staysAtOneNode?: boolean;
  /**
   * Whether the client connects only to `endpoints`, and never to other addresses that the nodes
   * report. Set this if `endpoints` has the address of a reverse proxy, and the client cannot reach
   * the nodes directly. The default is false.
   */
  readonly staysAtEndpoints?: boolean;
  /**
   * The token that gives this client its rights. `quorate token add` prints it. A client with a
   * token uses TLS for addresses on other machines, unless they begin with `ws://`. By default, the
   * client has no token.
   *
   * A function lets a running client take a new token: the client calls it for each new connection. If the function
   * throws, returns no token, or takes more than 10 s, only that connection fails. The client passes the reason to
   * `onWarning`, and retries with backoff. Idempotency keys and schedules stay in the scope of the first token that a
   * node has accepted.
   */
  readonly token?: string | (() => string | PromiseLike<string>);
  /**
   * Folder with the certificates for TLS in PEM format. `quorate certs` makes such a folder. If
   * this option is set, all connections use TLS. It is not available in browsers.
   * - `ca.crt`: the authority that this client trusts.
   * - `tls.crt` and `tls.key`: the client's own certificate and its key. A client with a token does
   *   not need them.
   *
   * By default, the client uses TLS for `wss://` addresses. If it has a `token`, it also uses TLS
   * for addresses on other machines that do not begin with `ws://`. In both cases, it trusts the
   * same authorities as Node or the browser.
   */
  readonly tls?: string;
  /**
   * Called when the client meets a second cluster, or a node that a failover has left behind, and when its token
   * function fails. The default is `process.emitWarning`, or `console.warn` in a browser.
   */
  readonly onWarning?: (message: string) => void;
}

/** The argument of `connect`: options, or only the endpoints. */
export type ConnectArgument = ConnectOptions | readonly string[] | string;

/** The endpoints of the cluster that `quorate up` starts. */
export const LOCAL_ENDPOINTS: readonly string[] = [7401, 7402, 7403].map((port) => `ws://127.0.0.1:${port}`);
