import {
  type Command,
  type Compare,
  JobKeys,
  type KeyRange,
  type Query,
  type TransactionOperation,
  type WatchRequest,
} from "@quorate/kv";
import { ADMIN, type Permission, NO_PERMISSIONS } from "./permission.ts";

/**
 * Returns the permissions that a command to the key-value store requires. The permission to write
 * keys includes reading them.
 */
export function kvCommandPermissions(command: Command): readonly Permission[] {
  // `compact` removes old revisions of all keys, so only an administrator may send it.
  return command.kind === "compact" ? ADMIN : operationPermissions(command);
}

function operationPermissions(operation: TransactionOperation): readonly Permission[] {
  switch (operation.kind) {
    case "put":
    case "compareAndSet":
    case "increment":
    case "append":
      return [{ role: "write", names: { kind: "one", from: operation.key } }];
    case "delete":
      return [rangePermission("write", operation.range)];
    case "transaction":
      return [
        ...operation.when.flatMap(comparePermissions),
        ...[...operation.operations, ...operation.otherwise].flatMap(operationPermissions),
      ];
    case "range":
      return [rangePermission("read", operation.range)];
  }
}

/** Returns the permissions that a query to the key-value store requires. */
export function kvQueryPermissions(query: Query): readonly Permission[] {
  switch (query.kind) {
    case "get":
      return [{ role: "read", names: { kind: "one", from: query.key } }];
    case "range":
    case "transaction":
      return operationPermissions(query);
    case "queue":
      return [rangePermission("read", { kind: "span", ...new JobKeys(query.queue).watchedRange })];
    // The status counts all keys, so it requires the permission to read all of them.
    case "status":
      return [{ role: "read", names: { kind: "prefix", from: "" } }];
  }
}

/** Returns the permissions that a watch of keys requires. */
export function kvWatchPermissions({ range }: WatchRequest): readonly Permission[] {
  return [rangePermission("read", range)];
}

function comparePermissions(compare: Compare): readonly Permission[] {
  switch (compare.kind) {
    case "value":
    case "version":
    case "createRevision":
    case "modRevision":
    case "session":
      return [rangePermission("read", compare.range)];
    case "lockHeld":
      return [{ role: "lock", names: { kind: "one", from: compare.lock } }];
    // This condition reveals nothing about keys.
    case "sessionLives":
      return NO_PERMISSIONS;
  }
}

function rangePermission(role: "read" | "write", { kind, from, end }: KeyRange): Permission {
  if (kind === "span") return { role, names: { kind: "range", from, end } };
  return { role, names: { kind: kind === "key" ? "one" : "prefix", from } };
}
