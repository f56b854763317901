/** A point between two pieces of a client's code. */
export interface ClientStep {
  /** The index of the client in the options. */
  readonly client: number;
  /** Names the place in the code without its line, so that a replay survives an edit. */
  readonly site: string;
  /** How often this client has been there, from 1. */
  readonly count: number;
  /** The same in all clients that run this code. */
  readonly place: string;
  /** What begins here. A request is a call that changes no data, such as that for a lock. */
  readonly begins?: "life" | "write" | "transaction" | "read" | "request" | undefined;
  /** Whether the client holds a lock or works on a job, which another one takes over if it is gone for long. */
  readonly isHolder: boolean;
  /** The key or room of the call that begins here. */
  readonly key?: string | undefined;
}

export type StepId = Pick<ClientStep, "client" | "site" | "count">;

export function placeWithKey({ place, key = "" }: ClientStep): string {
  return `${place} with ${key}`;
}
