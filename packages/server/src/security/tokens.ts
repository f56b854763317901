import { createHash, randomBytes } from "node:crypto";

/**
 * What a token allows. Each prefix stands for all names that begin with it. The empty prefix stands
 * for all names.
 */
export interface Grants {
  /** Prefixes of keys that may be read. */
  readonly read: readonly string[];
  /** Prefixes of keys that may be read and written. */
  readonly write: readonly string[];
  /**
   * Prefixes of `NAME/TENANT/KEY` in keyspaces that may be read, and that may be read and written. Both
   * are absent if they are empty.
   */
  readonly readKeyspace?: readonly string[] | undefined;
  readonly writeKeyspace?: readonly string[] | undefined;
  /** `MACHINE/PREFIX` of the rooms that may be read, and that may be read and called. Absent if empty, as above. */
  readonly readRoom?: readonly string[] | undefined;
  readonly writeRoom?: readonly string[] | undefined;
  /** Prefixes of the names of locks that may be acquired and queried. */
  readonly lock: readonly string[];
  /** Names of the application's own state machines that may be used. */
  readonly machines: readonly string[];
  /** Whether the metrics of the nodes may be read. */
  readonly metrics: boolean;
  /** Whether everything but a deploy is allowed. */
  readonly admin: boolean;
  /** Whether code may be put on the nodes. Absent if false, as above. */
  readonly deploy?: boolean | undefined;
}

/** A token as stored in the tokens file. */
export interface StoredToken extends Grants {
  readonly name: string;
  /**
   * SHA-256 of the token, in hexadecimal digits. A fast hash is safe here: a token has 256 random
   * bits, so nobody can guess it. With a slow hash, attackers could overload a node by sending
   * wrong tokens.
   */
  readonly sha256: string;
}

/**
 * Returns whether a token allows any requests to the cluster. Reading the metrics of a node is not
 * such a request.
 */
export function allowsRequests(grants: Grants): boolean {
  const { admin, read, write, lock, machines, readKeyspace, writeKeyspace, readRoom, writeRoom } = grants;
  return (
    admin ||
    grants.deploy === true ||
    [read, write, lock, machines, readKeyspace, writeKeyspace, readRoom, writeRoom].some(
      (names = []) => names.length > 0,
    )
  );
}

/**
 * The prefix of every token, by which secret scanners find tokens that were published by mistake.
 */
const TOKEN_PREFIX = "quorate_";

/** Returns a new random token. */
export function newToken(): string {
  return TOKEN_PREFIX + randomBytes(32).toString("base64url");
}

/** Returns the token in the HTTP header `Authorization`; empty if there is none. */
export function readBearerToken(header: string = ""): string {
  return /^Bearer (\S+)$/i.exec(header)?.[1] ?? "";
}

/** Returns the hash under which a token is stored. */
export function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}
