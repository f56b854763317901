import type { ApplicationFault } from "../options.ts";

export interface Permission {
  /** The entries of the option `faults`. One of them is enough, unless `needsAll` is set. */
  readonly allowedBy: readonly ApplicationFault[];
  readonly needsAll?: true;
}

export function isAllowed(permission: Permission | undefined, names: readonly ApplicationFault[]): boolean {
  if (permission === undefined) return false;
  const isListed = (name: ApplicationFault): boolean => names.includes(name);
  return permission.needsAll ? permission.allowedBy.every(isListed) : permission.allowedBy.some(isListed);
}
