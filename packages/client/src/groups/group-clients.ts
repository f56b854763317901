import { argument, type Caller, type CallOptions, LeaseClock, type RequestId, type Settled } from "@quorate/machine";
import { type GroupMap, groupOf, groupsOf } from "@quorate/ranges";
import { CALLER_ARGUMENTS, GROUPS_ARGUMENTS } from "../arguments.ts";
import type { GroupCallers, KeyLocation } from "./group-callers.ts";
import { closedError, GroupClient, type GroupClientOptions } from "./group-client.ts";
import { GroupMaps } from "./group-maps.ts";
import { KeyCaller } from "./key-caller.ts";
import { keyedInteger } from "../keyed-random.ts";
import { KnownOutcomes } from "../requests/settlement.ts";

/** Options of {@link GroupClients}. */
export interface GroupClientsOptions extends Omit<
  GroupClientOptions,
  "group" | "leaseClock" | "ttlMs" | "endsWithClient" | "outcomes"
> {
  /** The lifetime of sessions that end with the client, in milliseconds. */
  readonly sessionTtlMs: number;
  /** Asks any node for its map of groups. */
  askForMap(options: CallOptions): Promise<Uint8Array>;
}

/** The lifetime of a session that is renewed only by calls, in milliseconds. */
const CALL_SESSION_TTL_MS = 300_000;

/**
 * The parts of a client for all groups, each of which is created when it is first used. There may
 * be two for the same group: one for machines that must be notified when the client ends, and one
 * for all others. They have different sessions.
 */
export class GroupClients implements GroupCallers {
  readonly #options: GroupClientsOptions;
  readonly #leaseClock: LeaseClock;
  readonly #outcomes: KnownOutcomes;
  /** The parts, by the result of `numberOf`. */
  readonly #clients = new Map<number, GroupClient>();
  readonly #maps: GroupMaps;
  #isClosed = false;
  /** The part for the main group, which has `kv`, `lock` and all machines that are not keyed. */
  readonly main: GroupClient;

  constructor(options: GroupClientsOptions) {
    const { clock, limits, askForMap } = options;
    this.#options = options;
    this.#leaseClock = new LeaseClock(clock);
    this.#outcomes = new KnownOutcomes(limits.outcomesMax);
    this.main = this.#find(1, true);
    this.#maps = new GroupMaps({
      clock,
      timeoutMs: limits.timeoutMs,
      askForMap,
      queryMainGroup: (machine, callOptions) => this.main.read(machine, new Uint8Array(0), callOptions),
    });
  }

  callerOf(machine: string, key: string, options?: { readonly endsWithClient?: boolean }): Caller {
    argument.checkArguments("callerOf", GROUPS_ARGUMENTS.callerOf, [machine, key, options]);
    const { endsWithClient = false } = options ?? {};
    const { clock, limits } = this.#options;
    return new KeyCaller({
      clock,
      maps: this.#maps,
      timeoutMs: limits.timeoutMs,
      machine,
      key,
      client: (group) => this.#find(group, endsWithClient),
      settle: (request, callOptions) => this.settle(request, callOptions),
    });
  }

  async callersOf(machine: string, options?: CallOptions): Promise<readonly Caller[]> {
    argument.checkArguments("callersOf", GROUPS_ARGUMENTS.callersOf, [machine, options]);
    const map = await this.#findMap(machine, options);
    return groupsOf(map, machine).map((group) => {
      const client = this.#find(group, false);
      const caller: Caller = {
        call: (...call) => client.call(...call),
        read: (...read) => client.read(...read),
        watch: (...watch) => client.watch(...watch),
        session: (...session) => client.session(...session),
        settle: (...settle) => this.settle(...settle),
      };
      return argument.withCheckedArguments("caller", caller, CALLER_ARGUMENTS, ["watch"]);
    });
  }

  async locate(machine: string, key: string, options?: CallOptions): Promise<KeyLocation> {
    argument.checkArguments("locate", GROUPS_ARGUMENTS.locate, [machine, key, options]);
    const group = groupOf(await this.#findMap(machine, options), machine, key);
    return { group, leader: this.#options.endpoints.findLeader(group) };
  }

  /** Implements `Caller.settle` for the requests of all groups. */
  settle(request: RequestId, options?: CallOptions): Promise<Settled> {
    for (const client of this.#clients.values()) if (client.canSettle(request)) return client.settle(request, options);
    // The session has ended, so the log has forgotten the outcome. But this client remembers the outcomes
    // that it has received, and the main part can look them up.
    return this.main.settle(request, options);
  }

  /**
   * Does everything that is due in any group. Returns the time at which this method must run again.
   */
  advance(nowMs: number): number {
    const clients = [...this.#clients.values()];
    // Without this order, a group with large calls could always fill the connection before others.
    if (this.#options.endpoints.startTurns())
      clients.sort((one, other) => one.sendingOrder(nowMs) - other.sendingOrder(nowMs));
    let nextMs = Infinity;
    for (const client of clients) nextMs = Math.min(nextMs, client.advance(nowMs));
    return nextMs;
  }

  get isWaiting(): boolean {
    for (const client of this.#clients.values()) if (client.isWaiting) return true;
    return false;
  }

  /**
   * Fails all waiting requests and watches. Must be called when every endpoint refuses this client.
   */
  failWaiting(): void {
    for (const client of this.#clients.values()) client.failWaiting();
  }

  /**
   * Closes the sessions in all groups. Calls `done` when this is complete (see
   * `GroupClient.close`).
   */
  close(done: () => void): void {
    this.#isClosed = true;
    this.#maps.close();
    const clients = [...this.#clients.values()];
    let openCount = clients.length;
    for (const client of clients) {
      client.close(() => {
        openCount -= 1;
        if (openCount > 0) return;
        for (const each of clients) each.failAll();
        done();
      });
    }
  }

  async #findMap(machine: string, options: CallOptions = {}): Promise<GroupMap> {
    if (this.#isClosed) throw closedError(`To find the groups of "${machine}"`);
    return this.#maps.find(machine) ?? this.#maps.wait(machine, -1, options);
  }

  /** Returns the client of a group, and creates it if necessary. */
  #find(group: number, endsWithClient: boolean): GroupClient {
    const number = numberOf(group, endsWithClient);
    const known = this.#clients.get(number);
    if (known !== undefined) return known;
    // This client is closed, so all parts refuse all requests.
    if (this.#isClosed) return this.main;
    const { seed, sessionTtlMs } = this.#options;
    const client = new GroupClient({
      ...this.#options,
      group,
      // The log identifies a request that opens a session by its random number. So the two parts
      // for the same group need different seeds.
      seed: group === 1 ? seed : keyedInteger(seed, number),
      leaseClock: this.#leaseClock,
      ttlMs: endsWithClient ? sessionTtlMs : CALL_SESSION_TTL_MS,
      endsWithClient,
      outcomes: this.#outcomes,
    });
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
