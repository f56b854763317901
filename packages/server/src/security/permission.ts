/**
 * A set of keys or lock names. `one`: the name `from` alone. `prefix`: all names that begin with
 * `from`. `range`: all names from `from` up to but excluding `end`; if `end` is empty, there is no
 * upper bound.
 */
export type NameSet =
  | { readonly kind: "one" | "prefix"; readonly from: string }
  | { readonly kind: "range"; readonly from: string; readonly end: string };

/** What a request does with rooms. `prefix` is the key of one room, or the prefix of a list. */
export type RoomUse = { readonly role: "read" | "write"; readonly prefix: string } | { readonly role: "locate" };

/** A permission that a request requires. */
export type Permission =
  | { readonly role: "read" | "write" | "lock"; readonly names: NameSet }
  /** To read or write keys of keyspaces. The names are `NAME/TENANT/KEY`. */
  | { readonly role: "read-keyspace" | "write-keyspace"; readonly names: NameSet }
  /** To count them. Whoever may read them may, too. */
  | { readonly role: "count-keyspace"; readonly names: NameSet }
  /** To use at least one key of a tenant, whose prefix is `NAME/TENANT/`. */
  | { readonly role: "tenant"; readonly prefix: string }
  /**
   * To use a state machine of the application, or only the rooms that `rooms` returns. That function decodes the
   * request, which a token for the whole machine does not need.
   */
  | { readonly role: "machine"; readonly name: string; readonly rooms: () => RoomUse | null }
  /** To call the actors of one kind. */
  | { readonly role: "actor"; readonly name: string }
  /** To use at least one lock. It does not matter which one. */
  | { readonly role: "any-lock" }
  /** To read the metrics of a node. */
  | { readonly role: "metrics" }
  /** To read what the checks of a deploy need. Admins may, too. */
  | { readonly role: "plan-deploy" }
  | { readonly role: "admin" };

/** Required by requests that concern the whole cluster. */
export const ADMIN: readonly Permission[] = [{ role: "admin" }];
/** Required by requests for metrics. */
export const MONITORING: readonly Permission[] = [{ role: "metrics" }];
/** For requests that every client may send. */
export const NO_PERMISSIONS: readonly Permission[] = [];
