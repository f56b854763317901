/** The entries of the write lock. They change no data. This is a stored format, in which replicas ignore unknown fields. */
export interface LockCommand {
  readonly sqlite: 2;
  /** A new claim has the ticket 0, and a renewal repeats its ticket. */
  readonly claims: readonly (readonly [id: string, isShared: boolean, ticket: number, leaseMs: number])[];
  readonly release?: string;
  /** The claims of others whose leases have run out. */
  readonly expired?: readonly string[];
  /** Whether its append has set the latch of the log. */
  readonly isLatched?: boolean;
}

export function isLockCommand(value: unknown): value is LockCommand {
  const { sqlite, claims } = (value ?? {}) as Partial<LockCommand>;
  return sqlite === 2 && Array.isArray(claims) && claims.every(Array.isArray);
}
