/** The interface between the calls and their transports: gRPC, JSON, and the simulator. */
import type { EtcdError } from "./errors.ts";
import type { KeyRights } from "./rights.ts";
import type { Store } from "./store.ts";

/** Who makes a call. */
export interface Sender {
  /** Empty if the call has none. */
  readonly token: string;
  /** Returns the rights of a token, or of the connection's certificate for an empty one. Absent if all may do everything. */
  readonly admit?: ((token: string) => KeyRights | null) | undefined;
  /** The address and port of the client. Under overload, connections take turns. */
  readonly connection?: string;
  /** The metadata `hasleader`. */
  readonly needsLeader: boolean;
  /** Passes a backup to `write`, in order. Absent if the transport cannot reach the other nodes as a client. */
  readonly backUp?: ((token: string, write: (bytes: Uint8Array) => Promise<void>) => Promise<void>) | undefined;
}

/** The transport's side of a call. */
export interface Outlet {
  /** False while the client is slow. The transport then calls `Inlet.drained` later. */
  readonly hasRoom: boolean;
  send(response: object): void;
  /** Called at most once. */
  end(error: EtcdError | null): void;
}

/** The face's side of a call. */
export interface Inlet<Request = object> {
  receive(request: Request): void;
  /** The client sends no more requests. */
  finish(): void;
  drained(): void;
}

/** A call as its implementation sees it. */
export interface Call<Response = never> {
  readonly store: Store;
  readonly sender: Sender;
  readonly rights: KeyRights;
  /** Aborts at the end of the call. */
  readonly signal: AbortSignal;
  readonly isEnded: boolean;
  readonly hasRoom: boolean;
  send(response: Response): void;
  /** Ends the call, with an error unless that is null. */
  end(error: unknown): void;
  /** Calls `handle` with the result of `work`, after the handlers that were given before, unless the call has ended. */
  inOrder<T>(work: T | Promise<T>, handle: (result: T) => void): void;
}
