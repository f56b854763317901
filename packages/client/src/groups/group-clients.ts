import { argument, Knob, type RequestId } from "@quorate/base";
import { type Caller, type CallOptions, LINEAGE, type Settled } from "@quorate/machine";
import { ALL_KEYS, routingKeyOfRoom } from "@quorate/ranges";
import { GROUPS_ARGUMENTS } from "../arguments.ts";
import { CALLER_ARGUMENTS } from "../caller-arguments.ts";
import type { ClientCore } from "../client-core.ts";
import type { Link } from "../connections/link.ts";
import type { GroupCallers, KeyLocation } from "./group-callers.ts";
import { closedError, type GroupClient } from "./group-client.ts";
import { GroupMaps } from "./group-maps.ts";
import { KeyCaller } from "./key-caller.ts";
import { RangeRouter, type RangeRouterOptions } from "./range-router.ts";
import { keyedInteger } from "../keyed-random.ts";
import { ReportedLeader } from "../routing/reported-leader.ts";

/** Options of {@link GroupClients}. */
export interface GroupClientsOptions {
  readonly core: ClientCore;
  /** Asks any node for its map of groups. */
  askForMap(options: CallOptions): Promise<Uint8Array>;
  readonly askToLocate: RangeRouterOptions["askToLocate"];
}

/** The lifetime of a session that is renewed only by calls, in milliseconds. */
const CALL_SESSION_TTL_MS = new Knob("sessions.callTtlMs", 300_000);

/**
 * The parts of a client for all groups, each of which is created when it is first used. There may
 * be two for the same group: one for machines that must be notified when the client ends, and one
 * for all others. They have different sessions.
 */
export class GroupClients implements GroupCallers {
  readonly #core: ClientCore;
  /** The parts, by the result of `numberOf`. */
  readonly #clients = new Map<number, GroupClient>();
  readonly #maps: GroupMaps;
  /** By group: the highest revision that a hint or a transaction has named. */
  readonly #minRevisions = new Map<number, number>();
  readonly router: RangeRouter;
  /** The part for the main group, which has `kv`, `lock` and all machines that are not keyed. */
  readonly main: GroupClient;

  constructor(options: GroupClientsOptions) {
    const { core, askForMap, askToLocate } = options;
    const { clock, limits } = core.mainOptions;
    this.#core = core;
    this.main = core.main;
    this.#clients.set(numberOf(1, true), core.main);
    this.#maps = new GroupMaps({
      clock,
      timeoutMs: limits.timeoutMs,
      askForMap,
      queryMainGroup: (machine, callOptions) => this.main.read(machine, new Uint8Array(0), callOptions),
    });
    this.router = new RangeRouter({
      clock,
      timeoutMs: limits.timeoutMs,
      maps: this.#maps,
      askToLocate,
      callerOf: (group, endsWithClient) => this.#find(group, endsWithClient),
      noteRevision: (group, revision) => this.#noteRevision(group, revision),
    });
    core.endpoints.onClusterReplaced(() => {
      this.#minRevisions.clear();
      this.#maps.forget();
      this.router.forget();
    });
  }

  callerOf(machine: string, key: string, options?: { readonly endsWithClient?: boolean }): Caller {
    argument.checkArguments("callerOf", GROUPS_ARGUMENTS.callerOf, arguments);
    const { endsWithClient = false } = options ?? {};
    return new KeyCaller({
      router: this.router,
      machine,
      key,
      endsWithClient,
      settle: (request, callOptions) => this.settle(request, callOptions),
    });
  }

  async callersOf(machine: string, options?: CallOptions): Promise<readonly Caller[]> {
    argument.checkArguments("callersOf", GROUPS_ARGUMENTS.callersOf, arguments);
    this.#requireOpen(machine);
    const owners = new Set((await this.router.owners(machine, ALL_KEYS, options)).map(({ group }) => group));
    return [...owners]
      .sort((one, other) => one - other)
      .map((group) => {
        const client = this.#find(group, false);
        const caller: Caller = {
          call: (...call) => client.call(...call),
          read: (...read) => client.read(...read),
          watch: (...watch) => client.watch(...watch),
          session: (...session) => client.session(...session),
          settle: (...settle) => this.settle(...settle),
        };
        const checked = argument.withCheckedArguments("caller", caller, CALLER_ARGUMENTS, ["watch"]);
        return { ...checked, [LINEAGE]: client.lineage };
      });
  }

  async locate(machine: string, key: string, options?: CallOptions): Promise<KeyLocation> {
    argument.checkArguments("locate", GROUPS_ARGUMENTS.locate, arguments);
    this.#requireOpen(machine);
    const { group } = await this.router.locate(machine, routingKeyOfRoom(key), options);
    return { group, leader: findLeader(this.#core.endpoints.links, group) };
  }

  /** Implements `Caller.settle` for the requests of all groups. */
  settle(request: RequestId, options?: CallOptions): Promise<Settled> {
    for (const client of this.#clients.values()) if (client.canSettle(request)) return client.settle(request, options);
    // The session has ended, so the log has forgotten the outcome. But this client remembers the outcomes
    // that it has received, and the main part can look them up.
    return this.main.settle(request, options);
  }

  close(): void {
    this.#maps.close();
  }

  #requireOpen(machine: string): void {
    if (this.#core.isClosed) throw closedError(`To find the groups of "${machine}"`);
  }

  #noteRevision(group: number, revision: number): void {
    if (revision <= (this.#minRevisions.get(group) ?? 0)) return;
    this.#minRevisions.set(group, revision);
    for (const endsWithClient of [false, true])
      this.#clients.get(numberOf(group, endsWithClient))?.noteRevision(revision);
  }

  /** Returns the client of a group, and creates it if necessary. */
  #find(group: number, endsWithClient: boolean): GroupClient {
    const number = numberOf(group, endsWithClient);
    const known = this.#clients.get(number);
    if (known !== undefined) return known;
    // This client is closed, so all parts refuse all requests.
    if (this.#core.isClosed) return this.main;
    const { seed, ttlMs: sessionTtlMs } = this.#core.mainOptions;
    const client = this.#core.addGroup({
      ...this.#core.mainOptions,
      group,
      // The log identifies a request that opens a session by its random number. So the two parts
      // for the same group need different seeds.
      seed: keyedInteger(seed, number),
      LeaderFinder: ReportedLeader,
      ttlMs: endsWithClient ? sessionTtlMs : CALL_SESSION_TTL_MS.value,
      endsWithClient,
    });
    client.noteRevision(this.#minRevisions.get(group) ?? 0);
    this.#clients.set(number, client);
    return client;
  }
}

/**
 * Returns the key of the part for `group` in `#clients`. The main group has only one part. Its
 * session always ends with the client.
 */
function numberOf(group: number, endsWithClient: boolean): number {
  return 2 * group + (endsWithClient || group === 1 ? 1 : 0);
}

/** Returns the range cache of a client that `createClient` has made. */
export function routerOf({ groups }: { readonly groups: GroupCallers }): RangeRouter {
  return (groups as GroupClients).router;
}

/** Returns the node that leads a group, as the connected nodes have reported; 0 if none is known. */
export function findLeader(links: readonly Link[], group: number): number {
  const reports = links
    .filter((link) => !link.isLeft && !link.isHeld)
    .map((link) => ({ node: link.node, leader: link.leaders?.get(group) ?? 0 }));
  // A new leader reports itself first. The reports of the other nodes may still name the old one.
  const ownReport = reports.find(({ node, leader }) => leader === node && leader !== 0);
  return (ownReport ?? reports.find(({ leader }) => leader !== 0))?.leader ?? 0;
}
