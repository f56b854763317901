import { decodeCbor, decodeWithMaps, encodeCbor, QuorateError } from "@quorate/base";
import { type Client, routerOf } from "@quorate/client";
import {
  keyed,
  type FullKeyedShape,
  type Ranking,
  type RankingQuery,
  type RoomEdit,
  type RoomEditResult,
  type RoomRecord,
  type RoomUploadResult,
} from "@quorate/keyed";
import { type Caller, type CallOptions, fromReducer } from "@quorate/machine";
import { ALL_KEYS, positionOf } from "@quorate/ranges";
import { anyRoomsClient, type KeyedClient } from "./keyed-client.ts";
import { sendEdit, withLargeAnswers } from "./large-rooms.ts";
import { readingStopped } from "./machines/read-stopped.ts";
import { notActiveError } from "./not-active.ts";
import { listRooms } from "./room-pages.ts";

type AnyShape = FullKeyedShape<unknown, unknown, unknown, unknown, unknown>;

/** The rooms of a machine whose code the caller does not have, for the command line and the live page. */
export class UntypedRooms {
  readonly rooms: KeyedClient<unknown, unknown, unknown, unknown, unknown>;
  readonly #client: Client;
  readonly #machine: string;
  readonly #withStopped: (caller: Caller) => Caller;

  /** @param onStopped - with it, the rooms of a stopped machine can be read (see `readingStopped`). */
  constructor(client: Client, machine: string, onStopped?: (error: QuorateError) => void) {
    this.#client = client;
    this.#withStopped = (caller) => (onStopped === undefined ? caller : readingStopped(caller, onStopped));
    this.#machine = machine;
    // A client runs none of these functions. With `sessionEnded`, its session ends when it closes.
    const standIn = fromReducer<unknown, unknown, unknown, unknown, unknown>({
      name: machine,
      version: 1,
      initial: null,
      apply: (state) => [state, null],
      query: (state) => state,
      sessionEnded: (state) => state,
    });
    this.rooms = anyRoomsClient(client, keyed(standIn), (caller, router) =>
      withLargeAnswers(this.#withStopped(caller), router),
    );
  }

  /** Returns the whole state, even if the machine has a `query`; null if the room is not stored. */
  async get(key: string, options: CallOptions): Promise<{ readonly state: unknown } | null> {
    const positions = [[positionOf(key), positionOf(key) + 1] as const];
    const query = { kind: "page", positions, prefix: key, after: "", limit: 1, content: "states" } as const;
    const page = await this.#read(this.#client.groups.callerOf(this.#machine, key), query, options);
    return page.kind === "page" && page.keys[0] === key ? { state: page.values[0] } : null;
  }

  /** Yields the rooms in key order. */
  records(prefix: string, options: CallOptions): AsyncIterable<readonly [key: string, record: RoomRecord]> {
    const router = routerOf(this.#client);
    const read = (group: number, query: AnyShape["query"]): Promise<AnyShape["answer"]> =>
      this.#read(router.callerOf(group), query, options);
    return listRooms(
      { router, machine: this.#machine, options, prefix, content: "records", read },
      [ALL_KEYS],
      "",
    ) as AsyncIterable<never>;
  }

  /** Replaces or deletes a room, without its reducer. */
  async edit(edit: RoomEdit, options: CallOptions): Promise<RoomEditResult> {
    const caller = this.#client.groups.callerOf(this.#machine, edit.replaceRoom);
    return sendEdit(edit, async (command) => {
      const { bytes } = await caller.call(this.#machine, encodeCbor(["", command]), options).catch(explainEdit);
      return decodeCbor(bytes) as RoomUploadResult;
    });
  }

  async rank(
    group: number,
    query: Omit<RankingQuery, "kind">,
    options: CallOptions,
  ): Promise<Ranking & { readonly revision: number }> {
    const caller = this.#withStopped(routerOf(this.#client).callerOf(group));
    const { bytes, revision } = await caller.read(this.#machine, encodeCbor({ kind: "ranking", ...query }), {
      ...options,
      level: "stale",
    });
    return { ...(decodeCbor(bytes) as Ranking), revision };
  }

  async #read(caller: Caller, query: AnyShape["query"], options: CallOptions): Promise<AnyShape["answer"]> {
    const reader = withLargeAnswers(this.#withStopped(caller), () => routerOf(this.#client));
    return decodeWithMaps((await reader.read(this.#machine, encodeCbor(query), options)).bytes) as AnyShape["answer"];
  }
}

function explainEdit(error: unknown): never {
  const isInactive = error instanceof QuorateError && error.reason === "not-understood";
  throw isInactive ? notActiveError("Editing a room", error) : error;
}
