import type { ClientFrame } from "@quorate/client";

/**
 * The owner of a certificate that the authority of a cluster signed. The certificate contains the
 * owner as a URI: `quorate://CLUSTER/node/ID` or `quorate://CLUSTER/client/NAME`.
 */
export interface CertificateOwner {
  readonly cluster: string;
  /** The node's id; 0 for the certificate of a client. */
  readonly node: number;
}

/** Decides which clients may connect, and what each of them may do. */
export interface Access {
  /**
   * Returns the rights of a client that connects, or why it must not connect.
   *
   * @param credential - the token that the client sent; empty if it sent none.
   * @param owner - the owner of the client's certificate; null if the client presented no valid
   * one.
   */
  admit(credential: string, owner: CertificateOwner | null): Rights | string;
}

/** What one client may do. */
export interface Rights {
  /** Whether the client may do everything, even send calls in the sessions of other clients. */
  readonly isAdmin: boolean;
  /** Returns false once the rights were revoked or changed. The client must then connect again. */
  isCurrent(): boolean;
  /** Returns why the client must not send this frame; null if it may. */
  findRefusal(frame: ClientFrame): { readonly message: string; readonly reason?: "needs-admin" } | null;
  /** Returns an admitted frame, or one that asks only for the part that the client may see. */
  narrow?(frame: ClientFrame): ClientFrame;
  /**
   * Counts a session toward the limits that apply to this client, for the next `ttlMs`
   * milliseconds. If the session is new and a limit is reached, returns false and does not count
   * it.
   *
   * @param group - the group that has the session.
   * @param number - the number of the request that opens or has opened the session. It identifies
   * the session in its group.
   */
  countSession(group: number, number: number, ttlMs: number): boolean;
}
