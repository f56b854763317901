import { randomBytes } from "node:crypto";
import { APP_MACHINE } from "@quorate/app";
import type { ClientFrame } from "@quorate/client";
import type { PassSigner } from "@quorate/cluster";
import { ALL_KEYS, type KeyRights } from "@quorate/etcd";
import type { Access, CertificateOwner, Rights } from "@quorate/net";
import {
  ACTORS_MACHINE,
  ISSUE_PASS_TOPIC,
  ONCE_KEYSPACE,
  passRequestCodec,
  SCHEDULE_LOCKS,
  serviceOf,
  TABLE_KEYSPACES,
} from "@quorate/sdk";
import { ALL_RIGHTS, isDeployFrame, withoutDeploys } from "./deploy-rights.ts";
import { framePermissions } from "./frame-permissions.ts";
import { countedPrefixes, coversInKeyspace, keyspacePrefixes, narrowListing } from "./keyspace-permissions.ts";
import { lockPermission, nameRequester } from "./lock-permissions.ts";
import { createPassSigner } from "./pass-signer.ts";
import type { NameSet, Permission } from "./permission.ts";
import { allowsRooms } from "./room-permissions.ts";
import { SessionQuota } from "./session-quota.ts";
import { type Grants, hashOf, allowsRequests, type StoredToken } from "./tokens.ts";

const EXTEND = "quorate token extend NAME --app FILE";
const SHARE = "for the shared idempotency keys and schedules: quorate token add NAME --app FILE --app-scope shared";
const OPERATOR_RIGHTS = withoutDeploys(ALL_RIGHTS, "a certificate allows no deploy: use a token with --deploy");

/** Whether a caller may use some locks over HTTP. `tokenName` is empty for a certificate. */
export type LockVerdict =
  | { readonly kind: "admitted"; readonly tokenName: string }
  | { readonly kind: "forbidden"; readonly why: string }
  | { readonly kind: "unknown" };

/**
 * Admits clients by their token or certificate. A certificate of this cluster allows everything but a
 * deploy. A client with a token gets the rights of the token alone, even if it also has a certificate.
 */
export class ClientAccess implements Access {
  readonly passSigner: PassSigner;
  readonly #cluster: string;
  readonly #nowMs: () => number;
  readonly #countNodes: () => number;
  #tokens: ReadonlyMap<string, StoredToken> = new Map();
  #tokensByName: ReadonlyMap<string, StoredToken> = new Map();
  /** Counts the sessions of all clients that use a token. The key is the hash of the token. */
  readonly #quotas = new Map<string, SessionQuota>();
  readonly #changeListeners: (() => void)[] = [];

  /**
   * @param nowMs - returns monotonic milliseconds.
   * @param countNodes - returns the number of nodes that admit clients.
   * @param passKey - the secret with which this process signs passes.
   */
  constructor(
    cluster: string,
    tokens: readonly StoredToken[],
    nowMs: () => number = () => performance.now(),
    countNodes: () => number = () => 1,
    passKey: Uint8Array = randomBytes(32),
  ) {
    this.passSigner = createPassSigner(passKey, nowMs, (holder, actor) => this.#mayCall(holder, actor));
    this.#countNodes = countNodes;
    this.#cluster = cluster;
    this.#nowMs = nowMs;
    this.replaceTokens(tokens);
  }

  /**
   * Replaces all tokens. If the token of a client was removed or changed, each connection of this
   * client is closed at its next message.
   */
  replaceTokens(tokens: readonly StoredToken[]): void {
    const previousTokens = this.#tokens;
    this.#tokens = new Map(
      tokens.map((token) => {
        // Keep the object of an unchanged token, because `isCurrent` compares objects.
        const previousToken = previousTokens.get(token.sha256);
        return [token.sha256, previousToken !== undefined && isSame(previousToken, token) ? previousToken : token];
      }),
    );
    this.#tokensByName = new Map(Array.from(this.#tokens.values(), (token) => [token.name, token]));
    for (const listener of this.#changeListeners) listener();
  }

  /** Calls `listener` each time the tokens have been replaced. */
  onTokensChanged(listener: () => void): void {
    this.#changeListeners.push(listener);
  }

  /** Removes the tokens that `tokens` lacks, or has with other rights. Adds none. Returns the names of the removed ones. */
  keepOnly(tokens: readonly StoredToken[]): readonly string[] {
    const present = [...this.#tokens.values()];
    const listed = new Map(tokens.map((token) => [token.sha256, token]));
    const stays = (token: StoredToken): boolean => listed.has(token.sha256) && isSame(listed.get(token.sha256)!, token);
    this.replaceTokens(present.filter(stays));
    return present.filter((token) => !stays(token)).map(({ name }) => name);
  }

  admit(credential: string, owner: CertificateOwner | null): Rights | string {
    if (credential === "") return this.#isOperator(owner) ? OPERATOR_RIGHTS : "a token or a certificate is needed here";
    const hash = hashOf(credential);
    const token = this.#tokens.get(hash);
    if (token === undefined) return "this token is not known here";
    // Every admitted client may open sessions, and a cluster can have only a limited number of
    // sessions. So a token that only allows reading metrics does not admit a client.
    if (!allowsRequests(token)) return `token "${token.name}" allows reading the metrics alone`;
    const quota = this.#quotas.getOrInsertComputed(hash, () => new SessionQuota(this.#countNodes));
    return {
      isAdmin: token.admin,
      isCurrent: () => this.#tokens.get(hash) === token,
      findRefusal: (frame) => {
        if (token.deploy !== true && isDeployFrame(frame))
          return { message: `token "${token.name}" does not allow a deploy (--deploy)` };
        if (token.admin) return null;
        const missing = framePermissions(frame).find((permission) => !allows(token, permission));
        if (missing === undefined) return null;
        const message = `token "${token.name}" does not allow ${describe(missing)}`;
        return missing.role === "admin" || missing.role === "plan-deploy"
          ? { message, reason: "needs-admin" }
          : { message };
      },
      narrow: (frame) => nameRequester(nameHolder(token.admin ? frame : narrowListing(frame, token), hash), token.name),
      countSession: (group, number, ttlMs) => token.admin || quota.countSession(group, number, ttlMs, this.#nowMs()),
    };
  }

  /** Like `admit`, for a client of etcd's API. Returns null if it is not admitted. */
  admitToKeys(credential: string, owner: CertificateOwner | null): KeyRights | null {
    if (credential === "") return this.#isOperator(owner) ? ALL_KEYS : null;
    return this.#keyRightsOf(this.#tokens.get(hashOf(credential)));
  }

  /** Returns the rights of the token with this name, for a client whose certificate has proved the name. */
  admitNameToKeys(name: string): KeyRights | null {
    return this.#keyRightsOf(this.#tokensByName.get(name));
  }

  #keyRightsOf(token: StoredToken | undefined): KeyRights | null {
    if (token === undefined || !allowsRequests(token)) return null;
    const { read, write } = token.admin ? ALL_KEYS : token;
    const isCurrent = (): boolean => this.#tokens.get(token.sha256) === token;
    return { read: [...read, ...write], write, isAdmin: token.admin, isCurrent };
  }

  /** Like `admit`, for one HTTP request. */
  admitToLocks(credential: string, owner: CertificateOwner | null, locks: readonly string[]): LockVerdict {
    if (credential === "") return this.#isOperator(owner) ? { kind: "admitted", tokenName: "" } : { kind: "unknown" };
    const token = this.#tokens.get(hashOf(credential));
    if (token === undefined) return { kind: "unknown" };
    const missing = locks.map(lockPermission).find((permission) => !allows(token, permission));
    if (missing === undefined) return { kind: "admitted", tokenName: token.name };
    return { kind: "forbidden", why: `token "${token.name}" does not allow ${describe(missing)}` };
  }

  /** Returns whether a client may read an HTTP page that requires these permissions. */
  mayRead(permissions: readonly Permission[], credential: string, owner: CertificateOwner | null): boolean {
    if (credential === "") return this.#isOperator(owner);
    const token = this.#tokens.get(hashOf(credential));
    return token !== undefined && permissions.every((permission) => allows(token, permission));
  }

  /** @param holder - see `PassRequest`. */
  #mayCall(holder: string, actor: string): boolean {
    if (holder === "") return true;
    const token = this.#tokens.get(holder);
    return token !== undefined && allows(token, { role: "actor", name: actor });
  }

  #isOperator(owner: CertificateOwner | null): boolean {
    return owner?.cluster === this.#cluster;
  }
}

/** Ties a requested pass to the token of its connection. Other frames stay as they are. */
function nameHolder(frame: ClientFrame, holder: string): ClientFrame {
  if (frame.kind !== "node-request" || frame.topic !== ISSUE_PASS_TOPIC) return frame;
  return { ...frame, content: passRequestCodec.encode({ ...passRequestCodec.decode(frame.content), holder }) };
}

function isSame(one: StoredToken, other: StoredToken): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

/** Returns whether `grants` include `permission`. */
export function allows(grants: Grants, permission: Permission): boolean {
  if (grants.admin) return true;
  switch (permission.role) {
    case "admin":
      return false;
    case "plan-deploy":
      return grants.deploy === true;
    case "metrics":
      return grants.metrics;
    case "machine":
      return grants.machines.includes(permission.name) || allowsRooms(grants, permission.name, permission.rooms());
    case "actor":
      // A worker's token can change the state of every actor anyway.
      return grants.machines.includes(serviceOf(permission.name)) || grants.machines.includes(ACTORS_MACHINE);
    case "any-lock":
      return grants.lock.length > 0;
    case "lock":
      return grants.lock.some((prefix) => covers(prefix, permission.names));
    case "write":
      return grants.write.some((prefix) => covers(prefix, permission.names));
    case "read":
      return [...grants.read, ...grants.write].some((prefix) => covers(prefix, permission.names));
    case "write-keyspace":
      return (grants.writeKeyspace ?? []).some((prefix) => coversInKeyspace(prefix, permission.names));
    case "read-keyspace":
      return keyspacePrefixes(grants).some((prefix) => coversInKeyspace(prefix, permission.names));
    case "count-keyspace":
      return countedPrefixes(grants).some((prefix) => coversInKeyspace(prefix, permission.names));
    case "tenant":
      return countedPrefixes(grants).some(
        (prefix) => prefix.startsWith(permission.prefix) || permission.prefix.startsWith(prefix),
      );
  }
}

/** Returns whether all of `names` begin with `prefix`. */
function covers(prefix: string, names: NameSet): boolean {
  if (prefix === "") return true;
  if (!names.from.startsWith(prefix)) return false;
  // If both ends of a range begin with the prefix, so does every name between them. An empty `end`
  // means that the range has no upper end.
  return names.kind !== "range" || names.end.startsWith(prefix);
}

function ifOfApp(key: string): string {
  if (key.startsWith(`${ONCE_KEYSPACE}/`)) return `, or ${SHARE}`;
  return key.startsWith(TABLE_KEYSPACES) ? `, or ${EXTEND}` : "";
}

function describe(permission: Permission): string {
  switch (permission.role) {
    case "admin":
    case "plan-deploy":
      return "this: it needs the role admin";
    case "machine": {
      const use = permission.rooms();
      const machine = `the state machine "${permission.name}"`;
      if (use === null || use.role === "locate") return machine;
      if (permission.name === APP_MACHINE)
        return `the rooms ${JSON.stringify(use.prefix)} (--${use.role}-room, or ${EXTEND})`;
      const rooms = JSON.stringify(`${permission.name}/${use.prefix}`);
      return `${machine}, nor ${use.role === "read" ? "reading" : "writing"} ${rooms} (--${use.role}-room)`;
    }
    case "actor":
      return `calling the actor "${permission.name}" (--actor ${permission.name})`;
    case "any-lock":
      return "locks";
    case "metrics":
      return "the metrics";
    case "tenant":
      return `any key of ${JSON.stringify(permission.prefix)} in the keyspaces (--read-keyspace or --write-keyspace${ifOfApp(permission.prefix)})`;
    case "count-keyspace":
      return describe({ role: "read-keyspace", names: permission.names });
    case "read-keyspace":
    case "write-keyspace": {
      const role = permission.role === "read-keyspace" ? "read" : "write";
      return `${describe({ role, names: permission.names })} (--${permission.role}${ifOfApp(permission.names.from)})`;
    }
    case "lock":
    case "read":
    case "write": {
      const verb = { lock: "the lock", read: "reading", write: "writing" }[permission.role];
      const { kind, from } = permission.names;
      if (permission.role === "lock" && from.startsWith(SCHEDULE_LOCKS))
        return `${verb} ${JSON.stringify(from)} (--lock, or ${SHARE})`;
      if (kind === "one") return `${verb} ${JSON.stringify(from)}`;
      return `${verb} all names from ${JSON.stringify(from)}: request only names with a prefix that the token allows`;
    }
  }
}
