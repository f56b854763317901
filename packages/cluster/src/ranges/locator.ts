import { type Clock, QuorateError } from "@quorate/base";
import { type LocateRequest, pause } from "@quorate/client";
import type { Place } from "@quorate/keyed";
import type { ReadLevel } from "@quorate/machine";
import {
  GROUPS_MAX,
  hasKey,
  hintsOfMap,
  KEYSPACE_MACHINE,
  MAIN_GROUP,
  META_KEYS,
  positionBound,
  positionsOfSpan,
  type RangeHint,
  ROUTING_END,
  spanOfKey,
  tenantOf,
} from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import type { KeyedGroups } from "../groups/keyed-groups.ts";
import type { KnownGroups } from "../groups/known-groups.ts";
import { unlessBug } from "../runtime/bugs.ts";
import { queryGroup } from "../runtime/group-calls.ts";
import { findMetaRow } from "./meta-table.ts";
import type { OwnClient } from "../runtime/own-client.ts";

/** Time limits in milliseconds. The client asks again after an error. */
const WAIT_MS = 2_000;
const META_TIMEOUT_MS = 300;
const QUERY_TIMEOUT_MS = 1_000;
const RETRY_MS = 5;

/** Answers the node request `locate`: reads the tables, asks the group that they name, and follows forwards. */
export class Locator {
  readonly #clock: Clock;
  readonly #groups: KeyedGroups;
  readonly #client: OwnClient;

  constructor(clock: Clock, groups: KeyedGroups, client: OwnClient) {
    this.#clock = clock;
    this.#groups = groups;
    this.#client = client;
  }

  async locate(request: LocateRequest): Promise<RangeHint> {
    const { machine, key } = request;
    if (key >= ROUTING_END) throw new QuorateError("BAD_COMMAND", "this is no routing key", { outcome: "not-applied" });
    const endMs = this.#clock.nowMs() + WAIT_MS;
    const known = await this.#waitForGroups(machine, endMs);
    const initial = hintsOfMap(known.map, "").find((hint) => hasKey(hint, key))!;
    const range = await this.#client.use(async (quorate) => {
      const listed = (await this.#readTables(quorate, known, request)) ?? initial;
      if (listed.group === MAIN_GROUP) return listed;
      try {
        return await this.#findOwner(quorate, request, [...new Set([listed.group, initial.group])], endMs);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        // Version 1 of `quorate.ranges` lacks the query, and its rooms never move.
        if (error.code === "BAD_COMMAND" && machine !== KEYSPACE_MACHINE) return listed;
        if (error.code === "BAD_COMMAND") throw keyspacesNotActive();
        // The log of a new group has no machines yet. Codes such as `CLOSED` must not reach the client as its own.
        throw new QuorateError("NO_LEADER", error.message, { outcome: "not-applied" });
      }
    });
    return machine === KEYSPACE_MACHINE ? hideOtherTenants(range, key) : range;
  }

  /** The first lookup of a keyspace creates the groups. */
  async #waitForGroups(machine: string, endMs: number): Promise<KnownGroups> {
    const groups = this.#groups;
    while (groups.known === null) {
      if (machine === KEYSPACE_MACHINE && !groups.requestGroups()) throw keyspacesNotActive();
      if (this.#clock.nowMs() >= endMs)
        throw new QuorateError("NOT_FORMED", `the keyed groups do not exist yet: ${groups.problem}`, {
          outcome: "not-applied",
        });
      await pause(this.#clock, 2 * RETRY_MS);
    }
    return groups.known;
  }

  async #readTables(quorate: Quorate, known: KnownGroups, { machine, key }: LocateRequest): Promise<RangeHint | null> {
    const { map, meta = [] } = known;
    if (machine !== KEYSPACE_MACHINE) return hintsOfMap(map, machine).find((hint) => hasKey(hint, key))!;
    if (key < META_KEYS.end) return meta.find((hint) => hasKey(hint, key)) ?? null;
    // The root table names the meta table once it has rows.
    if (meta.length === 0) return null;
    try {
      return await findMetaRow(quorate, key, { level: "stale", timeoutMs: META_TIMEOUT_MS });
    } catch (error) {
      // The forwards lead to the owner without the table.
      if (error instanceof QuorateError) return null;
      throw error;
    }
  }

  /** @param starts - the groups at which to begin, in this order. */
  async #findOwner(
    quorate: Quorate,
    request: LocateRequest,
    starts: readonly number[],
    endMs: number,
  ): Promise<RangeHint> {
    let level: ReadLevel = request.isFresh ? "linearizable" : "stale";
    for (; this.#clock.nowMs() < endMs; level = "linearizable") {
      const errors: unknown[] = [];
      for (const start of starts) {
        const place = await follow(quorate, request, start, level).catch(
          (error: unknown) => void errors.push(unlessBug(error)),
        );
        if (place?.state === "owned") return { ...place.span, group: place.group, revision: place.revision };
        if (place?.state === "leaving") break;
      }
      if (errors.length > 0 && level === "linearizable") throw errors[0];
      await pause(this.#clock, RETRY_MS);
    }
    throw new QuorateError("NO_LEADER", "the key is being moved or repaired, and has no owner yet", {
      outcome: "not-applied",
    });
  }
}

/** Returns the place at the end of the forwards from `start`; undefined if they lead nowhere. */
async function follow(
  quorate: Quorate,
  { machine, key }: LocateRequest,
  start: number,
  level: ReadLevel,
): Promise<Place | undefined> {
  const query = { kind: "places", machine, span: spanOfKey(key) } as const;
  const visited = new Set<number>();
  for (let group = start; !visited.has(group) && visited.size < GROUPS_MAX;) {
    visited.add(group);
    const [place] = (await queryGroup(quorate, group, query, { level, timeoutMs: QUERY_TIMEOUT_MS })).places;
    if (place?.state !== "forwarded") return place;
    group = place.group;
  }
  return undefined;
}

/** Narrows a range, so that each bound is a position or lies in the tenant of `key`. Others would reveal names. */
function hideOtherTenants(range: RangeHint, key: string): RangeHint {
  const tenant = tenantOf(key);
  if (tenant === null) return range;
  const positions = positionsOfSpan(range);
  const from = positionBound(positions.from);
  const end = positionBound(positionBound(positions.end) === range.end ? positions.end : positions.end - 1);
  return {
    ...range,
    from: range.from >= tenant.from ? range.from : from <= tenant.from ? from : tenant.from,
    end: range.end <= tenant.end ? range.end : end >= tenant.end ? end : tenant.end,
  };
}

function keyspacesNotActive(): QuorateError {
  const message =
    "keyspaces need this release on every node, and in force. To see what is missing: quorate upgrade status";
  return new QuorateError("NOT_ACTIVE", message, { outcome: "not-applied" });
}
