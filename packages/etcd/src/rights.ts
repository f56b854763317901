import type { EtcdOperation, KeyRange } from "@quorate/kv";

/** What a client may do with keys, by their prefixes. */
export interface KeyRights {
  /** Includes `write`. */
  readonly read: readonly string[];
  readonly write: readonly string[];
  readonly isAdmin: boolean;
  /** Returns false once the token was removed or changed. */
  isCurrent(): boolean;
}

export const ALL_KEYS: KeyRights = { read: [""], write: [""], isAdmin: true, isCurrent: () => true };
export const NO_KEYS: KeyRights = { read: [], write: [], isAdmin: false, isCurrent: () => true };

export function covers(prefixes: readonly string[], { kind, from, end }: KeyRange): boolean {
  return prefixes.some((prefix) => from.startsWith(prefix) && (kind !== "span" || end.startsWith(prefix)));
}

/** Both branches of a transaction need their rights. */
export function allows(rights: KeyRights, operation: EtcdOperation): boolean {
  switch (operation.kind) {
    case "put":
      return rights.write.some((prefix) => operation.key.startsWith(prefix));
    case "delete":
      return covers(rights.write, operation.range);
    case "range":
      return covers(rights.read, operation.range);
    case "transaction":
      return (
        operation.when.every(({ range }) => covers(rights.read, range)) &&
        [...operation.operations, ...operation.otherwise].every((each) => allows(rights, each))
      );
  }
}
