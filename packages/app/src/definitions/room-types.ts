/** The types of `room`: the contexts of its functions, and what is inferred from them. */
import type { DeferredQueue, QueueDefinition } from "./queue.ts";
import type { Schema } from "@quorate/base";

/** An old state, whose type the program no longer has. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Untyped = any;

/** The first argument of a query. */
export interface QueryContext<State> {
  readonly state: Readonly<State>;
  readonly id: string;
  /** The date in milliseconds since 1970. It stands still during a call, and never goes back. */
  readonly dateMs: number;
}

/** The first argument of a method and of the timer. Nothing changes if the function throws or refuses. */
export interface RoomContext<State> {
  /** Change it in place, or replace it. A `Date` or typed array in it can only be replaced. */
  state: State;
  readonly id: string;
  /** The date in milliseconds since 1970. It stands still during a call, and never goes back. */
  readonly dateMs: number;
  /** Replaces the date at which `timer` runs; null cancels it. */
  setTimer(dateMs: number | null): void;
  /** Deletes the room and its timer when the function returns. Its calls and jobs are still delivered. */
  delete(): void;
  /** Calls other rooms after this function has returned: exactly once, and in order for each target. */
  room<Calls>(room: RoomDefinition<unknown, Calls, unknown>): { at(id: string): Deferred<Calls> };
  queue<Data>(queue: QueueDefinition<Data>): DeferredQueue<Data>;
}

export type RoomFunction = (c: Untyped, input?: unknown) => unknown;

/** What `room` returns. `Calls` and `Reads` map each name to its function without the context. */
export interface RoomDefinition<State, Calls, Reads> {
  readonly kind: "room";
  readonly name: string;
  readonly state: unknown;
  readonly input: Readonly<Record<string, Schema>>;
  readonly methods: Readonly<Record<string, RoomFunction>>;
  readonly queries: Readonly<Record<string, RoomFunction>>;
  readonly timer: RoomFunction | undefined;
  readonly migrations: Readonly<Record<string, (old: unknown) => unknown>>;
  /** Only the compiler sees this. */
  readonly "~types"?: { readonly state: State; readonly calls: Calls; readonly reads: Reads };
}

export type AnyRoom = RoomDefinition<unknown, unknown, unknown>;

/** These calls happen later, at the commit or as effects, so they have no result. */
export type Deferred<Calls> = {
  [Name in keyof Calls]: Calls[Name] extends (...input: infer Input) => unknown ? (...input: Input) => void : never;
};

type OutputOf<S> = S extends Schema<unknown, infer Out> ? Out : never;

/** `any` and `never` are no promises. */
type IsPromise<T> = unknown extends T
  ? false
  : [T] extends [never]
    ? false
    : T extends PromiseLike<unknown>
      ? true
      : false;

/** Turns a mistake into a type that the compiler prints. */
export type Rules<Functions> = {
  [Name in keyof Functions]: Name extends "id" | "read" | "watch" | "then"
    ? "this name is reserved"
    : Functions[Name] extends (...all: Untyped) => infer Result
      ? IsPromise<Result> extends true
        ? "a function of a room cannot be async"
        : unknown
      : unknown;
};

/** The methods or queries of a room as its callers see them: without the context. */
export type RoomCalls<Functions, Inputs> = {
  [Name in keyof Functions]: Functions[Name] extends (c: Untyped, ...input: infer Input) => infer Result
    ? (
        ...input: Name extends keyof Inputs
          ? [input: Inputs[Name] extends Schema<infer In, unknown> ? In : never]
          : Input
      ) => Result
    : never;
};

export type Functions<Context, Inputs> = {
  [Name in keyof Inputs]?: (c: Context, input: OutputOf<Inputs[Name]>) => unknown;
} & Record<string, (c: Context, input: never) => unknown>;
