/** The status of the link to one peer. */
export interface PeerStatus {
  readonly node: number;
  readonly endpoint: string;
  readonly state: "open" | "dialling" | "waiting";
  /** Why the link is not open, as far as known; empty if it is open. */
  readonly why: string;
  /** True if the link is not open because the host name in `endpoint` does not resolve. */
  readonly isUnresolved?: boolean;
  /** The last error at each address of the peer. Missing if no attempt has failed since the link was last open. */
  readonly failures?: readonly { readonly endpoint: string; readonly why: string }[];
  readonly queuedBytes: number;
  /**
   * The incarnation of the peer, a number that identifies its disk. 0 if not known, or if there is
   * no link.
   */
  readonly incarnation: number;
  /**
   * Whether another process with the same node id and another disk was refused in the last ten
   * seconds, because this one has the link.
   */
  readonly hasRival: boolean;
}
